package migrate

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/unittest"
)

// TestChangedKeyIsSentAgain: only the key that has changed is, and it replaces its first copy.
func TestChangedKeyIsSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSource(t, nil, "{k}busy", "{k}idle")
		s.answer = func(string) string {
			moves, _ := s.InTransit(unittest.Words("{k}busy"), now)
			check(t, "calls wait", moves, false)
			s.store("{k}busy", tat+1)
			return "+OK"
		}
		check(t, "reply", s.move(`"" 0 0 KEYS {k}busy {k}idle`), "2")
		check(t, "sent", strings.Join(s.received, "\n"), `RESTORE {k}busy 1800000060000 1800000060000000000 ABSTTL
RESTORE {k}idle 1800000060000 1800000060000000000 ABSTTL
RESTORE {k}busy 1800000060001 1800000060000000001 ABSTTL REPLACE`)
		check(t, "keys left", s.left("{k}busy {k}idle"), "")
	})
}

func TestKeyThatKeepsChanging(t *testing.T) {
	for _, row := range []struct {
		changes     int
		reply, left string
	}{
		{99, "1", ""},
		{100, "ERR 1 keys change all the time: they stay here", "foo"},
	} {
		inBubble(t, fmt.Sprint(row.changes), func(t *testing.T) {
			s := newSource(t, nil, "foo")
			s.answer = func(string) string {
				s.store("foo", tat+int64(min(len(s.received), row.changes)))
				return "+OK"
			}
			check(t, "reply", s.move("foo 0 0"), row.reply)
			check(t, "sends", len(s.received), 100)
			check(t, "keys left", s.left("foo"), row.left)
		})
	}
}

// TestExportBetweenDatabases: the key leaves the client's database for the one that MIGRATE names.
func TestExportBetweenDatabases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSource(t, nil, "foo")
		key := s.Shards.Key(3, []byte("foo"))
		s.Shards.EngineOf(key).Store(key, tat+5e9)
		m, _ := s.Prepare(migrateArgs("foo 5 0 REPLACE AUTH2 ann secret"), 3, nil)
		if found, err := s.Move(m); found != 1 || err != nil {
			t.Errorf("%d keys found: %v", found, err)
		}
		check(t, "sent", strings.Join(s.received, ", "),
			"AUTH ann secret, SELECT 5, RESTORE foo 1800000065000 1800000065000000000 ABSTTL REPLACE")
		check(t, "node", s.dialed[0], nil)
		check(t, "keys in database 3", s.Shards.Len(3), 0)
		check(t, "keys in database 0", s.left("foo"), "foo")
	})
}

// TestStringChangesOnItsWay: the target ends up with the key as it was last here.
func TestStringChangesOnItsWay(t *testing.T) {
	const expiry = tat / 1e6
	for name, row := range map[string]struct {
		meanwhile func(s *source)
		then      string
	}{
		"nothing": {func(*source) {}, ""},
		"value":   {func(s *source) { s.storeString("k", "2", expiry) }, "RESTORE k 1800000060000 2 ABSTTL REPLACE"},
		"expiry":  {func(s *source) { s.storeString("k", "1", engine.NoExpiry) }, "RESTORE k 0 1 ABSTTL REPLACE"},
		"kind":    {func(s *source) { s.store("k", tat) }, "RESTORE k 1800000060000 1800000060000000000 ABSTTL REPLACE"},
		"deleted": {func(s *source) { s.storeString("k", "", 0) }, "DEL k"},
		"expired": {func(s *source) { s.Shards.Advance(tat + 1e6) }, ""},
		// The copy that this one has sent may be the only one by now.
		"moved by another MIGRATE": {func(s *source) {
			m, _ := s.Prepare(migrateArgs("k 0 0 REPLACE"), 0, nil)
			_, err := s.Move(m)
			check(s.t, "its error", err, nil)
		}, "RESTORE k 1800000060000 1 ABSTTL REPLACE"},
	} {
		inBubble(t, name, func(t *testing.T) {
			s := newSource(t, nil)
			s.storeString("k", "1", expiry)
			s.answer = func(command string) string {
				if len(s.received) == 1 {
					row.meanwhile(s)
				}
				if command == "DEL k" {
					return ":1"
				}
				return "+OK"
			}
			check(t, "reply", s.move("k 0 0"), "1")
			check(t, "sent first", s.received[0], "RESTORE k 1800000060000 1 ABSTTL")
			check(t, "sent then", strings.Join(s.received[1:], ", "), row.then)
			check(t, "keys left", s.left("k"), "")
			check(t, "keys in use", len(s.exports.keys), 0)
		})
	}
}

// TestKeyNamedTwice: that it is gone the second time does not mean that it was deleted.
func TestKeyNamedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSource(t, nil, "k")
		check(t, "reply", s.move(`"" 0 0 REPLACE KEYS k k`), "2")
		check(t, "DEL is sent", strings.Contains(fmt.Sprint(s.received), "DEL"), false)
	})
}
