package maxmemory

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/info"
	"github.com/cellserver/cellserver/internal/server/partition"
	"github.com/cellserver/cellserver/internal/server/problem"
)

// This file tells the log, INFO and package health when the keys that are never evicted fill the server, and what they are.

// A keptWatch finds out what takes the kept memory, while that is near its cap. Only WatchKept may use
// the fields below largest.
type keptWatch struct {
	largest atomic.Pointer[problem.Share] // nil: there is room, or no sample yet

	samples   chan engine.KeptSample // which the shards were asked for; nil: none were
	sampledAt keptState

	nearlyFull, full interval // of the log's lines
	hasWarned        bool
}

// A keptState changes whenever the kept keys may have. An idle server is not sampled again, so its loops can rest.
type keptState struct {
	changes uint64
	bytes   int64
}

// Kept describes the keys that are never evicted.
func (g *Governor) Kept() info.Kept {
	c := g.Config()
	k := info.Kept{IsFull: g.shortage(c) != engine.NoShortage}
	if KeepsLongLimits(c) {
		k.Bytes, k.CapBytes = g.KeptBytes(), g.keptCap(c)
	}
	if largest := g.kept.largest.Load(); largest != nil && problem.IsNearKeptCap(k.Bytes, k.CapBytes) {
		k.Largest = *largest
	}
	return k
}

// WatchKept must be called a few times a second, by one goroutine. It waits for no shard, so it uses the samples that its
// last call asked for.
func (g *Governor) WatchKept() {
	w, kept := &g.kept, g.Kept()
	if !problem.IsNearKeptCap(kept.Bytes, kept.CapBytes) {
		if w.hasWarned {
			g.Log.Notice("The keys that are never evicted have room again.")
		}
		w.largest.Store(nil)
		w.samples, w.sampledAt, w.hasWarned = nil, keptState{}, false
		return
	}
	if w.samples != nil {
		if len(w.samples) < cap(w.samples) {
			return // a shard is busy, as with a long script
		}
		w.nameLargest()
	}
	if largest := w.largest.Load(); largest != nil {
		kept.Largest = *largest
		g.warnOfKept(kept)
	}
	if now := (keptState{g.Changes(), g.EntryBytes()}); now != w.sampledAt {
		samples := make(chan engine.KeptSample, len(g.Partitions))
		w.samples, w.sampledAt = samples, now
		g.OnEachShard(func(p *partition.Partition) { samples <- p.Engine().SampleKept() })
	}
}

func (w *keptWatch) nameLargest() {
	samples := make([]engine.KeptSample, cap(w.samples))
	for i := range samples {
		samples[i] = <-w.samples
	}
	name, share := engine.LargestKept(samples)
	w.largest.Store(&problem.Share{Name: name, Percent: int(math.Round(100 * share))})
	w.samples = nil
}

// warnOfKept logs refusals once a minute, and the warning before them, which can last for weeks, once an hour.
func (g *Governor) warnOfKept(kept info.Kept) {
	w, uptime := &g.kept, g.Clock.Uptime()
	var state string
	switch {
	case kept.IsFull && w.full.isDue(uptime, time.Minute):
		state = "Memory is full, so calls that need a new key of over an hour get OOM"
	case !kept.IsFull && w.nearlyFull.isDue(uptime, time.Hour):
		state = "Memory is nearly full"
	default:
		return
	}
	w.hasWarned = true
	g.Log.Warning("%s: the keys that are never evicted take %d of at most %d bytes.%s Give the server more memory. See %s",
		state, kept.Bytes, kept.CapBytes, problem.DescribeLargestKept(kept.Largest.Name, int64(kept.Largest.Percent)), problem.FullPage)
}
