package server

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/info"
	"github.com/cellserver/cellserver/internal/server/problem"
	"github.com/cellserver/cellserver/internal/server/stats"
)

// This file tells the log, INFO and package health when the keys that are never evicted fill the server, and what they are.

// A keptWatch finds out what takes the kept memory, while that is near its cap. Only the goroutine of package health may use
// the fields below largest.
type keptWatch struct {
	largest atomic.Pointer[info.Share] // nil: there is room, or no sample yet

	samples   chan engine.KeptSample // which the loops were asked for; nil: none were
	sampledAt keptState

	nearlyFull, full interval // of the log's lines
	hasWarned        bool
}

// A keptState changes whenever the kept keys may have. An idle server is not sampled again, so its loops can rest.
type keptState struct {
	changes uint64
	bytes   int64
}

func (s *Server) reportKept() info.Kept {
	c := s.config()
	k := info.Kept{IsFull: s.shortage(c) != engine.NoShortage}
	if keepsLongLimits(c) {
		k.Bytes, k.CapBytes = s.keptMemory(), keptCap(c)
	}
	if largest := s.maxmemory.kept.largest.Load(); largest != nil && problem.IsNearKeptCap(k.Bytes, k.CapBytes) {
		k.Largest = *largest
	}
	return k
}

// memoryProblemKind returns that of the server's problem with its memory, or "".
func (s *Server) memoryProblemKind(t *stats.Totals) string {
	kept, most := s.reportKept(), s.config().MaxMemoryBytes
	switch {
	case kept.IsFull:
		return "memory_full"
	case problem.IsNearKeptCap(kept.Bytes, kept.CapBytes):
		return "memory"
	case kept.CapBytes > 0: // the rest is short keys, which make room for each other
		return ""
	case most == 0 || float64(s.usedMemory()) <= problem.NearlyFull*float64(most):
		return ""
	case t.Engine.Evicted > 0:
		return "eviction"
	}
	return "memory"
}

// watchKeptMemory is called a few times a second. It waits for no loop, so it uses the samples that its last call asked for.
func (s *Server) watchKeptMemory() {
	w, kept := &s.maxmemory.kept, s.reportKept()
	if !problem.IsNearKeptCap(kept.Bytes, kept.CapBytes) {
		if w.hasWarned {
			s.log.Notice("The keys that are never evicted have room again.")
		}
		w.largest.Store(nil)
		w.samples, w.sampledAt, w.hasWarned = nil, keptState{}, false
		return
	}
	if w.samples != nil {
		if len(w.samples) < cap(w.samples) {
			return // a loop is busy, as with a long script
		}
		w.nameLargest()
	}
	if largest := w.largest.Load(); largest != nil {
		kept.Largest = *largest
		s.warnOfKept(kept)
	}
	if now := (keptState{s.shards.Changes(), s.entryMemory()}); now != w.sampledAt {
		samples := make(chan engine.KeptSample, len(s.loops))
		w.samples, w.sampledAt = samples, now
		s.tellOnShard(func(l *loop) { samples <- l.shard.Engine().SampleKept() })
	}
}

func (w *keptWatch) nameLargest() {
	samples := make([]engine.KeptSample, cap(w.samples))
	for i := range samples {
		samples[i] = <-w.samples
	}
	name, share := engine.LargestKept(samples)
	w.largest.Store(&info.Share{Name: name, Percent: int(math.Round(100 * share))})
	w.samples = nil
}

// warnOfKept logs refusals once a minute, and the warning before them, which can last for weeks, once an hour.
func (s *Server) warnOfKept(kept info.Kept) {
	w, uptime := &s.maxmemory.kept, s.clock.Uptime()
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
	s.log.Warning("%s: the keys that are never evicted take %d of at most %d bytes.%s Give the server more memory. See %s",
		state, kept.Bytes, kept.CapBytes, problem.DescribeLargestKept(kept.Largest.Name, int64(kept.Largest.Percent)), problem.FullPage)
}
