package migrate

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/consensus"
)

// TestConnectionsAreReused: but not for another database, other credentials or another node.
func TestConnectionsAreReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSource(t, nil, "foo")
		for _, row := range []struct {
			view        *cluster.View
			words       string
			connections int
		}{
			{nil, "foo 0 0", 1},
			{nil, "foo 0 500 REPLACE", 1},
			{nil, "foo 1 0", 2},
			{nil, "foo 0 0 AUTH secret", 3},
			{nil, "foo 0 0 AUTH other", 4},
			{nil, "foo 0 0 AUTH2 ann secret", 5},
			{nil, "foo 0 0 AUTH secret", 5},
			{viewOf(t, "a", "b"), "foo 0 0", 6},
			{viewOf(t, "a", "c"), "foo 0 0", 7},
		} {
			s.view = row.view
			check(t, row.words, s.move(row.words+" COPY"), "1")
			check(t, row.words+": dialed", len(s.dialed), row.connections)
			check(t, row.words+": cached", s.CachedSockets(), row.connections)
		}
	})
}

// TestIdleConnectionIsClosed: that happens ten seconds after its last use.
func TestIdleConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSource(t, nil, "foo")
		for range 2 {
			s.move("foo 0 0 COPY")
			time.Sleep(10*time.Second - time.Nanosecond)
			check(t, "cached just before", s.CachedSockets(), 1)
		}
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		check(t, "dialed", len(s.dialed), 1)
		check(t, "cached", s.CachedSockets(), 0)
		check(t, "open", s.open.Load(), 0)
	})
}

// TestBrokenConnectionIsReplaced: a cached connection is, once; a new one is not.
func TestBrokenConnectionIsReplaced(t *testing.T) {
	for third, reply := range map[string]string{"+OK": "1", hangUp: string(errMigrateRead)} {
		inBubble(t, third, func(t *testing.T) {
			s := newSource(t, nil, "foo", "bar")
			s.answer = func(string) string { return []string{"+OK", hangUp, third}[len(s.received)-1] }
			s.move("foo 0 0")
			check(t, "reply", s.move("bar 0 0"), reply)
			check(t, "dialed", len(s.dialed), 2)
		})
	}
}

// TestTargetFails: the key stays, and the connection is closed.
func TestTargetFails(t *testing.T) {
	const refused = "ERR Target instance replied with error: "
	for _, row := range []struct {
		words, answer, reply string
		took                 time.Duration
	}{
		{"foo 0 250", silence, string(errMigrateRead), 250 * time.Millisecond},
		{"foo 0 0", silence, string(errMigrateRead), time.Second},
		{"foo 0 -1", silence, string(errMigrateRead), time.Second},
		{"foo 0 250 AUTH secret", silence, string(errMigrateDial), 250 * time.Millisecond},
		{"foo 0 0 AUTH secret", "-WRONGPASS no", refused + "WRONGPASS no", 0},
		{"foo 99 0", "-ERR no such DB", refused + "ERR no such DB", 0},
	} {
		inBubble(t, row.words, func(t *testing.T) {
			s, start := newSource(t, nil, "foo"), time.Now()
			s.answer = func(string) string { return row.answer }
			check(t, "reply", s.move(row.words), row.reply)
			check(t, "time", time.Since(start), row.took)
			check(t, "keys left", s.left("foo"), "foo")
			check(t, "cached", s.CachedSockets(), 0)
			check(t, "open", s.open.Load(), 0)
		})
	}
}

func TestDialFails(t *testing.T) {
	for err, reply := range map[error]string{
		errors.New("refused"):  "IOERR error or timeout connecting to the client",
		consensus.ErrWrongNode: "ERR The target is not the other end of the slot's move: " + consensus.ErrWrongNode.Error(),
	} {
		inBubble(t, err.Error(), func(t *testing.T) {
			s := newSource(t, viewOf(t, "a", "b"), "foo")
			s.Dial = func(ctx context.Context, address string, _ *cluster.Node) (net.Conn, error) {
				deadline, _ := ctx.Deadline()
				check(t, "timeout", time.Until(deadline), 250*time.Millisecond)
				check(t, "address", address, "127.0.0.1:7001")
				return nil, err
			}
			check(t, "reply", s.move("foo 0 250"), reply)
			check(t, "keys left", s.left("foo"), "foo")
		})
	}
}

// TestKeysAreNotSentTwice: after a timeout or a reply, the target may have them, and would answer BUSYKEY.
func TestKeysAreNotSentTwice(t *testing.T) {
	for left, answers := range map[string][]string{
		"{k}1 {k}2": {"+OK", silence, silence},
		"{k}2":      {"+OK", "+OK", hangUp},
	} {
		inBubble(t, left, func(t *testing.T) {
			s := newSource(t, nil, "foo", "{k}1", "{k}2")
			answers = append(answers, "-BUSYKEY", "-BUSYKEY")
			s.answer = func(string) string { return answers[len(s.received)-1] }
			s.move("foo 0 0")
			check(t, "reply", s.move(`"" 0 0 KEYS {k}1 {k}2`), string(errMigrateRead))
			check(t, "dialed", len(s.dialed), 1)
			check(t, "keys left", s.left("{k}1 {k}2"), left)
		})
	}
}

func TestLongestTimeouts(t *testing.T) {
	for _, timeout := range []string{"9223372036854", "9223372036855", "9223372036854775807"} {
		s := newSource(t, nil, "foo")
		m, _ := s.Prepare(migrateArgs("foo 0 "+timeout), 0, nil)
		check(t, timeout, m.timeout, 9223372036854*time.Millisecond)
		_, err := s.Move(m)
		check(t, timeout, err, nil)
	}
}
