package engine

import (
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/keyspace"
)

// treated is an engine with a sink that skips limits of up to an hour.
type treated struct {
	*Engine
	t    *testing.T
	sink *leveledFollower
}

func newTreated(t *testing.T) treated {
	hasher := keyspace.NewHasher()
	e := treated{keeping(hasher), t, &leveledFollower{follower: follower{Engine: keeping(hasher)}}}
	e.Attach(e.sink)
	e.SkipShortLived(e.sink, int64(ShortLife))
	return e
}

func (e treated) key(name string) Key {
	return Key{Hash: e.hasher.Sum([]byte(name)), Bytes: []byte(name)}
}

// take returns a write that takes a token from a limit of that period.
func (e treated) take(name string, seconds int64) func() {
	return func() {
		if err := e.Debit(new(e.key(name)), &gcra.Limit{MaxBurst: 9, Count: 10, Period: seconds}, 1, new(gcra.Decision)); err != nil {
			e.t.Fatal(err)
		}
	}
}

func TestTreatmentOfAWriteThatLacksRoom(t *testing.T) {
	type outcome struct{ isWritten, fits, isLive bool }
	made, leftOut, failed := outcome{true, true, true}, outcome{fits: true}, outcome{}
	for name, row := range map[string]struct {
		shortage     Shortage
		outer, inner Treatment
		want         outcome
	}{
		"none":                          {ForNewKeys, 0, 0, failed},
		"optional":                      {ForNewKeys, 0, Optional, leftOut},
		"urgent":                        {ForKnownCallers, 0, Urgent, made},
		"urgent, without any room":      {ForBlocks, 0, Urgent, failed},
		"excused":                       {ForBlocks, 0, Excused | Durable, made},
		"optional within excused":       {ForNewKeys, Excused, Optional, leftOut},
		"excused within optional":       {ForNewKeys, Optional, Excused, made},
		"uncounted within excused":      {ForNewKeys, Excused, Uncounted, made},
		"supposed, which needs no room": {ForBlocks, 0, Supposed, outcome{isWritten: true, fits: true}},
	} {
		e := newTreated(t)
		var undo UndoLog
		var got outcome
		undo.Begin(row.shortage)
		undo.Join(e.Engine)
		e.Treat(row.outer, func() { got.isWritten = e.Treat(row.inner, e.take("day", 86400)) })
		got.fits = undo.End()
		if got.isLive = e.Live(e.key("day")); got != row.want {
			t.Errorf("%s: got %+v, want %+v", name, got, row.want)
		}
	}
}

func TestTreatmentEndsWithItsWrites(t *testing.T) {
	for _, how := range []Treatment{Optional, Urgent, Excused, Supposed} {
		e := newTreated(t)
		var undo UndoLog
		undo.Begin(ForNewKeys)
		undo.Join(e.Engine)
		e.Treat(how, e.take("first", 86400))
		if e.take("second", 86400)(); undo.End() {
			t.Errorf("after treatment %d, a write without one has got room", how)
		}
	}
}

func TestTreatmentsWhileThereIsRoom(t *testing.T) {
	type outcome struct {
		isLive, isTold bool
		allowed        uint64
	}
	usual := outcome{isLive: true, allowed: 1}
	for how, want := range map[Treatment]outcome{
		0: usual, Optional: usual, Excused: usual,
		Durable:             {true, true, 1},
		Uncounted:           {true, false, 0},
		Durable | Uncounted: {true, true, 0},
		Durable | Supposed:  {},
	} {
		e := newTreated(t)
		look := func(name string) outcome {
			return outcome{e.Live(e.key(name)), e.sink.Live(e.key(name)), e.Stats().Allowed}
		}
		wasLive := false
		isWritten := e.Treat(how, func() {
			e.take("minute", 60)()
			wasLive = e.Live(e.key("minute"))
		})
		if got := look("minute"); got != want || !isWritten || !wasLive {
			t.Errorf("treatment %d: got %+v, want %+v; written: %t, live meanwhile: %t", how, got, want, isWritten, wasLive)
		}
		e.take("next", 60)()
		if got, want := look("next"), (outcome{true, false, want.allowed + 1}); got != want {
			t.Errorf("after treatment %d: got %+v, want %+v", how, got, want)
		}
	}
}
