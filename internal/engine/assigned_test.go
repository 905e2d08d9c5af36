package engine

import (
	"testing"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/keyspace"
)

// assign stores assignments with these subjects and ends.
func (e treated) assign(db int, prefix string, ends map[string]int64) {
	var all []limitstate.Assignment
	for subject, end := range ends {
		all = append(all, limitstate.Assignment{Subject: []byte(subject), Value: []byte("x"), EndMillis: end})
	}
	key := e.key(prefix)
	key.DB = db
	value, end := limitstate.EncodeAssignments(all)
	if end == limitstate.Lasting {
		end = NoExpiry
	}
	e.StoreVerbatim(key, value, end)
}

func TestWhoGetsTheRoomOfAssignedCallers(t *testing.T) {
	const lasting = limitstate.Lasting
	nowMillis := newTreated(t).Now()/nanosPerMilli + 1000
	for name, row := range map[string]struct {
		db      int
		ends    map[string]int64
		hasRoom bool
	}{
		"a plan":                       {0, map[string]int64{"p": lasting}, true},
		"a trial":                      {0, map[string]int64{"p": nowMillis + 1}, true},
		"a plan and a block":           {0, map[string]int64{"p": lasting, "b": lasting}, true},
		"a block":                      {0, map[string]int64{"b": lasting}, false},
		"a note":                       {0, map[string]int64{"mapi:month": nowMillis + 5000}, false},
		"a note after a trial's end":   {0, map[string]int64{"p": nowMillis, "mapi:month": nowMillis + 5000}, false},
		"a plan in the other database": {1, map[string]int64{"p": lasting}, false},
	} {
		e := newTreated(t)
		e.assign(row.db, "cl:{acme}", row.ends)
		e.Advance(nowMillis * nanosPerMilli)
		for key, want := range map[string]bool{"cl:{acme}:api:day:b/1d": row.hasRoom, "cl:{acme}[bob]:api:day:b/1d": false} {
			var undo UndoLog
			undo.Begin(ForAssignments)
			undo.Join(e.Engine)
			e.take(key, 86400)()
			if got := undo.End(); got != want {
				t.Errorf("%s: %s has room: %t, want %t", name, key, got, want)
			}
		}
	}
}

func TestAssignedCallersAreCountedExactly(t *testing.T) {
	e := newTreated(t)
	soon := e.Now()/nanosPerMilli + 1000
	plan, block := map[string]int64{"p": limitstate.Lasting}, map[string]int64{"b": limitstate.Lasting}
	for _, step := range []struct {
		name    string
		take    func()
		callers int
	}{
		{"a plan", func() { e.assign(0, "cl:{a}", plan) }, 1},
		{"the same again", func() { e.assign(0, "cl:{a}", plan) }, 1},
		{"a longer value", func() { e.assign(0, "cl:{a}", map[string]int64{"p": limitstate.Lasting, "ltokens:month": soon}) }, 1},
		{"another database", func() { e.assign(1, "cl:{a}", plan) }, 2},
		{"a block", func() { e.assign(0, "cl:{b}", block) }, 2},
		{"a plan in its place", func() { e.assign(0, "cl:{b}", plan) }, 3},
		{"only a note", func() { e.assign(0, "cl:{b}", map[string]int64{"m": 2 * soon}) }, 2},
		{"a trial", func() { e.assign(0, "cl:{c}", map[string]int64{"p": soon}) }, 3},
		{"its end", func() { e.Advance((soon + 2) * nanosPerMilli); e.Reclaim() }, 2},
		{"a change that is undone", func() { e.Treat(Supposed, func() { e.Delete(e.key("cl:{a}")) }) }, 2},
		{"a plain string", func() { e.StoreVerbatim(e.key("cl:{a}"), []byte("x"), NoExpiry) }, 1},
		{"a swap", func() { e.Swap(0, 1) }, 1},
		{"a flush", func() { e.Flush(0) }, 0},
		{"a plan after it", func() { e.assign(0, "cl:{a}", plan) }, 1},
		{"a deletion", func() { e.Delete(e.key("cl:{a}")) }, 0},
	} {
		step.take()
		if got, want := e.AssignedCallers(), (keyspace.Tally{Entries: step.callers, KeyBytes: step.callers * len("cl:{a}")}); got != want {
			t.Fatalf("after %s: got %+v, want %+v", step.name, got, want)
		}
	}
}
