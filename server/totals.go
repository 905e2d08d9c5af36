package server

import (
	"github.com/cellserver/cellserver/command"
	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/observe"
)

// totals are INFO's figures on all loops and shards together.
type totals struct {
	observe.Counters
	clients              observe.Clients
	engine               engine.Stats
	keys                 [engine.Databases]int
	ttlNanos             [engine.Databases]float64 // sum over the keys, estimated from samples
	live, dead           int                       // among the keys sampled for that
	bytes                int
	scripts, scriptBytes int // loaded

	commandRate, inputRate, outputRate float64 // per second, recently
}

// collect returns the server's totals for a command that the loop executes. They include everything done earlier for the same
// client.
func (l *loop) collect() *totals {
	l.publishUpToHere()
	l.surveyClients()
	return l.server.collect()
}

// collect adds up what the loops have published. Any goroutine may call it, and it does not stop the loops.
func (s *Server) collect() *totals {
	t := &totals{Counters: observe.NewCounters(len(s.commands.all))}
	for _, l := range s.loops {
		t.add(&l.published)
	}
	t.scripts, t.scriptBytes = s.scripts.Count(), s.scripts.CacheBytes()
	return t
}

func (t *totals) add(p *published) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t.Counters.Add(&p.record.Counters)
	t.clients.Add(p.clients)
	commands, input, output := p.record.Rates.PerSecond()
	t.commandRate += commands
	t.inputRate += input
	t.outputRate += output

	shard := &p.shard
	t.engine.Add(shard.counted.Since(shard.before))
	t.bytes += shard.bytes
	t.live += shard.live
	t.dead += shard.dead
	for db, keys := range shard.keys {
		t.keys[db] += keys
		t.ttlNanos[db] += shard.ttlNanos[db] * float64(keys)
	}
}

// durationsOf returns how long the calls of a command took, on all loops, or nil if none was timed. The totals leave this out
// because histograms are large and most callers do not need them.
func (s *Server) durationsOf(cmd *command.Command) (sum *observe.Histogram) {
	for _, l := range s.loops {
		l.published.use(func(r *observe.Record) {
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

// resetStatistics zeroes what CONFIG RESETSTAT zeroes in Redis: the counters, but not the current state, and neither SLOWLOG
// nor LATENCY.
func (l *loop) resetStatistics() {
	l.publishUpToHere()
	for _, each := range l.server.loops {
		each.published.reset()
	}
	l.server.accepted.Store(0)
	l.server.rejected.Store(0)
	l.server.strangers.Store(0)
	l.server.replicas.copies.Store(0)
	l.server.replicas.resumed.Store(0)
	l.server.replicas.refused.Store(0)
	l.server.replicas.sentBytes.Reset()
	l.server.follower.ReceivedBytes.Reset()
	l.server.maxmemory.exceeded.Reset(l.now)
}
