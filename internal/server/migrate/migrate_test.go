package migrate

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/persistence"
)

// TestKeysStay: a key that has arrived elsewhere stays if its slot does not go there any more, for
// nobody would find the copy, and if another master has decided on it in between, for the copy does
// not know that.
func TestKeysStay(t *testing.T) {
	const stay = "ERR The slot has not gone on moving all the time: keys stay here"
	for _, row := range []struct{ meanwhile, reply, left string }{
		{"the slot stops", stay, "foo"},
		{"the slot turns elsewhere", stay, "foo"},
		{"the key changes", stay, "foo"},
		{"the key becomes a string", stay, "foo"},
		{"nothing happens", "1", ""},
	} {
		inBubble(t, row.meanwhile, func(t *testing.T) {
			s := newSource(t, viewOf(t, "a", "b"), "foo")
			stable, elsewhere := viewOf(t, "a", ""), viewOf(t, "a", "c")
			s.answer = func(string) string {
				switch row.meanwhile {
				case "the slot stops":
					s.view = stable
				case "the slot turns elsewhere":
					s.view = elsewhere
				case "the key changes":
					s.store("foo", tat+1)
				case "the key becomes a string":
					s.storeString("foo", "1", tat/1e6)
				}
				return "+OK"
			}
			check(t, "reply", s.move("foo 0 0"), row.reply)
			check(t, "keys left", s.left("foo"), row.left)
			check(t, "keys sent", len(s.received), 1)
			moves, _ := s.InTransit(unittest.Words("foo"), now)
			check(t, "in transit", moves, false)
		})
	}
}

// TestOnlyAcceptedKeysAreDeleted: the rule is the same inside and outside a cluster.
func TestOnlyAcceptedKeysAreDeleted(t *testing.T) {
	const keys = "{foo}1 {foo}2 {foo}3"
	for _, row := range []struct {
		name, options string
		answers       []string
		reply, left   string
	}{
		{"all accepted", "", []string{"+OK", "+OK", "+OK"}, "3", ""},
		{"COPY", "COPY", []string{"+OK", "+OK", "+OK"}, "3", keys},
		{"two refused", "", []string{"-OOM first", "+OK", "-OOM second"},
			"ERR Target instance replied with error: OOM first", "{foo}1 {foo}3"},
		{"connection lost", "", []string{"+OK", hangUp}, string(errMigrateRead), "{foo}2 {foo}3"},
	} {
		for mode, view := range map[string]*cluster.View{"standalone": nil, "cluster": viewOf(t, "a", "b")} {
			inBubble(t, mode+", "+row.name, func(t *testing.T) {
				s := newSource(t, view, strings.Fields(keys)...)
				s.store("{foo}expired", now)
				s.answer = func(string) string { return row.answers[len(s.received)-1] }
				check(t, "reply", s.move(`"" 0 0 `+row.options+" KEYS {foo}missing {foo}expired "+keys), row.reply)
				check(t, "keys left", s.left(keys), row.left)
				check(t, "missing key", s.move("{foo}missing 0 0"), "0")
				check(t, "connections", len(s.dialed), 1)
			})
		}
	}
}

// TestOtherEndMustAnswer: keys go from either end of a slot's move to the other, and to no third node.
func TestOtherEndMustAnswer(t *testing.T) {
	for self, other := range map[string]string{"a": "b", "b": "a"} {
		inBubble(t, "from "+self, func(t *testing.T) {
			s := newSource(t, viewOf(t, self, "b"), "foo")
			check(t, "reply", s.move("foo 0 0"), "1")
			check(t, "node", *s.dialed[0], cluster.Node{ID: other, Host: "127.0.0.1", Port: 7001, TLSPort: 7001})
			check(t, "sent", fmt.Sprint(s.received), "[RESTORE-ASKING foo 1800000060000 1800000060000000000 ABSTTL REPLACE]")
		})
	}
}

func TestInTransit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSource(t, viewOf(t, "a", "b"), "foo", "{foo}idle")
		arrived, answer, reply := make(chan struct{}), make(chan string), make(chan error)
		m, _ := s.Prepare(migrateArgs(`"" 0 0 KEYS foo {foo}missing`), 0, s.view)
		s.answer = func(string) string { close(arrived); return <-answer }
		go func() { _, err := s.Move(m); reply <- err }()
		<-arrived
		for _, row := range []struct {
			keys        string
			afterNanos  int64
			moves, long bool
		}{
			{"foo", 0, true, false},
			{"foo", 500e6, true, false},
			{"foo", 500e6 + 1, true, true},
			{"{foo}idle foo", 0, true, false},
			{"{foo}idle {foo}missing", 1e9, false, false},
		} {
			if moves, long := s.InTransit(unittest.Words(row.keys), now+row.afterNanos); moves != row.moves || long != row.long {
				t.Errorf("%+v: moves = %t, long = %t", row, moves, long)
			}
		}
		check(t, "a second MIGRATE of the key", s.move("foo 0 0"), "0")
		answer <- "+OK"
		check(t, "error", <-reply, nil)
		moves, _ := s.InTransit(unittest.Words("foo"), now)
		check(t, "in transit afterwards", moves, false)
	})
}

// TestDeletionIsCommitted: the AOF is committed after the deletion, and its error is the reply.
func TestDeletionIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSource(t, viewOf(t, "a", "b"), "foo")
		s.CommitAOF = func() error {
			check(t, "keys left at the commit", s.left("foo"), "")
			return errors.New("MISCONF disk full")
		}
		check(t, "reply", s.move("foo 0 0"), "MISCONF disk full")
	})
}

// TestShutdown: the server ends before the key is read, or before it is deleted.
func TestShutdown(t *testing.T) {
	for mode, view := range map[string]*cluster.View{"standalone": nil, "cluster": viewOf(t, "a", "b")} {
		for visits := range 2 {
			inBubble(t, fmt.Sprint(mode, " after ", visits), func(t *testing.T) {
				s := newSource(t, view, "foo")
				s.closeAfter(visits)
				check(t, "reply", s.move("foo 0 0"), errClosed.Error())
				check(t, "keys sent", len(s.received), visits)
				check(t, "keys left", s.left("foo"), "foo")
			})
		}
	}
}

// TestLongStringsGoInBatches: the first keys have gone before the last are copied. After a refusal the
// rest stays.
func TestLongStringsGoInBatches(t *testing.T) {
	const count = 300
	value := strings.Repeat("v", engine.MaxStringBytes)
	for mode, view := range map[string]*cluster.View{"standalone": nil, "cluster": viewOf(t, "a", "b")} {
		inBubble(t, mode, func(t *testing.T) {
			s, names := newSource(t, view), ""
			for i := range count {
				s.storeString(fmt.Sprint("{foo}", i), value, engine.NoExpiry)
				names += fmt.Sprint(" {foo}", i)
			}
			s.answer = func(string) string { return "-" + persistence.ErrNotTAT.Error() }
			check(t, "refusal", s.move(`"" 0 0 KEYS`+names), "ERR Target instance replied with error: "+persistence.ErrNotTAT.Error()+
				" (the target keeps no strings: it has limits-only)")
			check(t, "only some are sent", len(s.received) < count, true)
			check(t, "keys left after it", s.Shards.Len(0), count)

			s.received = nil
			s.answer = func(string) string {
				if len(s.received) == count {
					check(t, "left when the last one arrives", s.left("{foo}0 {foo}299"), "{foo}299")
				}
				return "+OK"
			}
			check(t, "reply", s.move(`"" 0 0 KEYS`+names), fmt.Sprint(count))
			check(t, "keys left", s.Shards.Len(0), 0)
		})
	}
}
