package server

import (
	"slices"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/keyspace"
)

// This file lets a command or transaction with keys in several shards join a batch. It ties those shards: the loop locks
// them together, and executes the batch's calls on them in order of arrival, as if they were one shard. So such a call is as
// atomic as any other, and the locks, the AOF and the reply's write cost once for each batch and not once for each call.

// A tie is the shards that a batch treats as one. There is at most one in a batch.
type tie struct {
	shards   []int               // ascending; none, or at least two
	calls    []*call             // on those, while they are executed
	preloads []*keyspace.Preload // one for each of the shards, or more: see engine.SwapPreload
}

func (t *tie) has(shard int) bool { return slices.Contains(t.shards, shard) }

func (t *tie) reset() { t.shards, t.calls = t.shards[:0], t.calls[:0] }

// tieTo notes that a call, or the transaction that it begins, uses a shard.
func (b *batch) tieTo(c *call, shard int) {
	if shard != c.shard {
		c.beginsStep = true
		if len(b.tie.shards) < len(b.byShard) {
			b.tie.shards = withShard(withShard(b.tie.shards, c.shard), shard)
		}
	}
}

// tieKeys calls tieTo for the keys among a call's words.
func (l *loop) tieKeys(b *batch, c *call) {
	k := &c.command.Keys
	for i := k.First + k.Step; i < k.End(len(c.args)); i += k.Step {
		b.tieTo(c, l.server.shards.OfKey(c.args[i]))
		if c.beginsStep && len(b.tie.shards) == len(b.byShard) {
			return // no further key could change anything
		}
	}
}

// executeTied executes a batch's calls on its tied shards.
func (l *loop) executeTied(b *batch) {
	s, t := l.server, &b.tie
	for len(t.preloads) < len(t.shards) {
		t.preloads = append(t.preloads, new(keyspace.Preload))
	}
	l.withKeys(t.shards, func() {
		for _, i := range t.shards {
			if l.room.isTight && i != l.index { // beginBatch has made room in the loop's own
				s.maxmemory.MakeRoom(s.partitions[i], l.now)
			}
		}
		t.swapPreloads(s.shards)
		s.shards.LogAsOne(t.shards, l.now, func() {
			for calls := range slices.Chunk(t.calls, b.callsAtOnce()) {
				l.preloadTied(b, calls)
				l.stageTied(calls)
			}
		})
		t.swapPreloads(s.shards)
	})
	b.position.Include(l.stepped)
	l.stepped = shard.Position{}
}

// swapPreloads lends the tie's memory to the engines, or takes it back.
func (t *tie) swapPreloads(set *shard.Set) {
	for at, i := range t.shards {
		t.preloads[at] = set.At(i).Engine().SwapPreload(t.preloads[at])
	}
}

// preloadTied is preload for calls on tied shards.
func (l *loop) preloadTied(b *batch, calls []*call) {
	s, again := l.server, b.mustJudgeAgain(l.server)
	announce := func(key *engine.Key) { s.shards.EngineOf(*key).Announce(key) }
	for _, c := range calls {
		if again {
			b.judgeAgain(s, c)
		}
		switch {
		case c.check != nil:
			s.policies.Announce(c.check)
		case c.several != nil:
			for i := range c.several {
				announce(&c.several[i].Key)
			}
		case c.command != nil: // any other has no key
			announce(&c.key)
			if c.keys() == 2 && c.command.verb == 0 { // a command with more keys preloads them itself
				l.announce(c.conn, c.args[c.command.Keys.First+c.command.Keys.Step])
			}
		}
	}
	for _, i := range b.tie.shards {
		s.shards.At(i).Engine().Preload()
		s.policies.Preload(i)
	}
}

func (l *loop) stageTied(calls []*call) {
	for _, c := range calls {
		on := l.server.shards.At(c.shard)
		if c.beginsStep {
			c.beginsStep = false
			on.BeginStep() // withKeys notes the log's position
		}
		if c.shard != l.index {
			l.tally.Borrowed++
		}
		l.stage(c, on.Engine())
	}
}
