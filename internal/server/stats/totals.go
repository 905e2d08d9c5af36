package stats

import (
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/observe"
)

// Totals are INFO's figures on all loops and shards together.
type Totals struct {
	ShardWaits uint64

	observe.Counters
	Clients    observe.Clients
	Engine     engine.Stats
	Keys       [engine.Databases]int
	Strings    [engine.Databases]int     // the keys that are not TATs
	Lasting    [engine.Databases]int     // those without an expiry
	TTLNanos   [engine.Databases]float64 // sum over the keys with an expiry, estimated from samples
	Live, Dead int                       // among the keys sampled for that
	Bytes      int

	SweepNanos     int64  // spent on sweeps for dead keys
	SweepsCutShort uint64 // sweeps that reached their limit with more to do

	OpenTickets int
	TicketBytes int64 // of open and settled ones

	ByLoop []LoopTotals

	CommandRate, InputRate, OutputRate float64 // per second, recently
}

// LoopTotals are the figures on one loop and its shard.
type LoopTotals struct {
	Keys      int
	Decisions uint64 // on the shard's keys
	Commands  uint64 // of the loop's clients
}

// Collect adds up what the loops have published. Any goroutine may call it, and it does not stop the loops.
func (s *Registry) Collect() *Totals {
	t := &Totals{Counters: observe.NewCounters(len(command.All()))}
	t.ByLoop = make([]LoopTotals, len(s.Loops))
	for i, p := range s.Loops {
		t.addLoop(p, &t.ByLoop[i])
		t.addShard(s.Shards[i], &t.ByLoop[i])
	}
	return t
}

func (t *Totals) addLoop(p *Published, own *LoopTotals) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t.Counters.Add(&p.record.Counters)
	t.Clients.Add(p.clients)
	commands, input, output := p.record.Rates.PerSecond()
	t.CommandRate += commands
	t.InputRate += input
	t.OutputRate += output
	t.ShardWaits += p.ShardWaits.Load()
	own.Commands = p.record.Commands
}

func (t *Totals) addShard(s *Shard, own *LoopTotals) {
	s.mu.Lock()
	defer s.mu.Unlock()
	shard := &s.figures
	t.SweepNanos += shard.sweepNanos
	t.SweepsCutShort += shard.sweepsCutShort
	counted := shard.counted.Since(shard.before)
	t.Engine.Add(counted)
	t.Bytes += shard.bytes
	open, settled := s.TicketBytes()
	t.TicketBytes += open + settled
	t.OpenTickets += shard.tickets
	t.Live += shard.live
	t.Dead += shard.dead
	own.Decisions = counted.Allowed + counted.Limited
	for db, keys := range shard.keys {
		own.Keys += keys
		t.Keys[db] += keys
		t.Strings[db] += shard.strings[db]
		t.Lasting[db] += shard.lasting[db]
		t.TTLNanos[db] += shard.ttlNanos[db] * float64(keys-shard.lasting[db])
	}
}

// DurationsOf returns how long the calls of a command took, on all loops, or nil if none was timed. The totals leave this out
// because histograms are large and most callers do not need them.
func (s *Registry) DurationsOf(cmd *command.Command) (sum *observe.Histogram) {
	for _, p := range s.Loops {
		p.Use(func(r *observe.Record) {
			durations := r.Durations(cmd.Index)
			if durations == nil {
				return
			}
			if sum == nil {
				sum = new(observe.Histogram)
			}
			sum.Add(durations)
		})
	}
	return sum
}

// Passes returns how long the passes of all loops took.
func (s *Registry) Passes() *observe.Histogram {
	all := new(observe.Histogram)
	for _, p := range s.Loops {
		p.Use(func(r *observe.Record) { all.Add(r.Passes) })
	}
	return all
}

// Reset zeroes the counters of all loops and shards, for CONFIG RESETSTAT.
func (s *Registry) Reset() {
	for _, p := range s.Loops {
		p.reset()
	}
	for _, shard := range s.Shards {
		shard.reset()
	}
}
