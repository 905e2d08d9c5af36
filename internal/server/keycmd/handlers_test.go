package keycmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/resp"
)

// now is a quarter of a millisecond after a full second, so that rounding shows.
const now = int64(1_800_000_000_000_250_000)

// tats spells out the TATs in commands and replies. Tn is n seconds after the full second.
var tats = strings.NewReplacer(
	"NOW", fmt.Sprint(now), "T60", "1800000060000000000", "T61", "1800000061000000000", "T90", "1800000090000000000")

var commands = command.NewTable()

// A fixture runs commands on four shards whose time stands still.
type fixture struct {
	Env
	t       *testing.T
	db      int
	noTouch bool
	events  []string
}

func newFixture(t *testing.T, lines ...string) *fixture {
	c := unittest.Config(t, append(lines, "notify-keyspace-events EA")...)
	f := &fixture{t: t, Env: Env{Shards: shard.NewForSlots(4), Config: func() *config.Config { return c }}}
	f.Events = &notify.Notifier{Config: f.Config, Offer: func(channel, key string) {
		db, event, _ := strings.Cut(strings.TrimPrefix(channel, "__keyevent"), "__:")
		f.events = append(f.events, event+" "+key+strings.TrimPrefix(db, "@0"))
	}}
	f.Shards.Advance(now)
	return f
}

func (f *fixture) call(args [][]byte) (Handler, Call) {
	f.t.Helper()
	row := commands.Find(args)
	if row == nil || !row.Takes(len(args)) {
		f.t.Fatalf("%q is no command", args)
	}
	first, _, _ := row.KeyIndexes(args)
	return Handlers[row.FullName()], Call{Command: row, Key: f.Shards.Key(f.db, args[first]), Args: args, NoTouch: f.noTouch}
}

func (f *fixture) reply(args [][]byte) string {
	f.t.Helper()
	handler, c := f.call(args)
	return unittest.Reply(f.t, func(w *resp.Writer) { handler(&f.Env, c, w) })
}

// A step is a command, its reply and its events, such as "set k, move_to k@1".
type step struct{ command, reply, events string }

func (f *fixture) run(steps []step) {
	f.t.Helper()
	for _, s := range steps {
		f.expect(unittest.Words(tats.Replace(s.command)), s)
	}
}

func (f *fixture) expect(args [][]byte, s step) {
	f.t.Helper()
	f.events = nil
	if got, want := f.reply(args), tats.Replace(s.reply); got != want {
		f.t.Errorf("%s: got %s, want %s", s.command, got, want)
	}
	if got := strings.Join(f.events, ", "); got != s.events {
		f.t.Errorf("%s: got events %q, want %q", s.command, got, s.events)
	}
}

func TestHandlersAreCommandsOnKeys(t *testing.T) {
	for name := range Handlers {
		if row := commands.Named([]byte(name)); row == nil || !row.HasKeys() {
			t.Errorf("%s is no command on keys", name)
		}
	}
}

// TestNoTouch: a key that is being read outlasts unused keys in an eviction, although it expires sooner.
// With CLIENT NO-TOUCH only TOUCH has that effect.
func TestNoTouch(t *testing.T) {
	for _, row := range []struct {
		command         string
		noTouch, isUsed bool
	}{
		{"GET k", false, true}, {"GET k", true, false},
		{"MGET x k", false, true}, {"MGET x k", true, false},
		{"GETEX k", false, true}, {"GETEX k", true, false},
		{"TOUCH k", false, true}, {"TOUCH k", true, true},
		{"EXISTS k", false, false}, {"TTL k", false, false},
	} {
		f := newFixture(t)
		f.noTouch = row.noTouch
		key := f.Shards.Key(0, []byte("{k}")) // it begins like the others
		e := f.Shards.EngineOf(key)
		for i := range 30_000 {
			if i == 6000 { // uses count only while keys are being evicted
				e.Store(key, now+60e9)
			}
			e.Store(f.Shards.Key(0, fmt.Append(nil, "{k}", i)), now+90e9+int64(i))
			for e.Len(0) > 5000 {
				f.reply(unittest.Words(strings.Replace(row.command, " k", " {k}", 1)))
				e.Evict(engine.ByShares)
			}
		}
		if e.Live(key) != row.isUsed {
			t.Errorf("%+v: live = %t", row, !row.isUsed)
		}
	}
}

func TestGetAllocatesNothing(t *testing.T) {
	f := newFixture(t)
	f.run([]step{{"SET k T60", "OK", "set k"}})
	for line, want := range map[string]string{"GET k": "$19\r\nT60\r\n", "GET missing": "$-1\r\n"} {
		handler, c := f.call(unittest.Words(line))
		w := resp.Writer{Version: 2}
		allocations := testing.AllocsPerRun(100, func() {
			w.Buf = w.Buf[:0]
			handler(&f.Env, c, &w)
		})
		if allocations != 0 || string(w.Buf) != tats.Replace(want) {
			t.Errorf("%s: %v allocations for %q", line, allocations, w.Buf)
		}
	}
}

// Error replies that several commands share.
const (
	notInteger  = "-ERR value is not an integer or out of range"
	syntax      = "-ERR syntax error"
	notTAT      = "-" + string(errNotTAT)
	otherExpiry = "-" + string(errOtherExpiry)
)
