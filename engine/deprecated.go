package engine

import "github.com/cellserver/cellserver/internal/eviction"

// Changes returns how often a key has changed since it was first watched. The key must be watched.
//
// Deprecated: Use [Engine.Glimpse] and [Engine.HasChanged].
func (e *Engine) Changes(key Key) uint64 {
	return e.watches.keys[watchedKey{key.DB, string(key.Bytes)}].changes
}

// Record attaches a sink in place of the one from the previous call; nil only detaches that one.
//
// Deprecated: Use [Engine.Attach] and [Engine.Detach].
func (e *Engine) Record(effects Effects) {
	e.Detach(e.recorder)
	e.recorder = nil
	if effects != nil {
		e.recorder = &struct{ Effects }{effects} // Detach compares sinks, which not every type allows
		e.Attach(e.recorder)
	}
}

// ResetStats zeroes all counters but Changes, which tells how much a snapshot would lack.
//
// Deprecated: Keep the result of [Engine.Stats] and use [Stats.Since].
func (e *Engine) ResetStats() { e.stats = Stats{Changes: e.stats.Changes} }

// ShareHistory does nothing.
//
// Deprecated: Eviction goes only by the keys that exist.
func (e *Engine) ShareHistory(*eviction.History) {}

// WatchGrowth does nothing, and returns false.
//
// Deprecated: Eviction goes only by the keys that exist.
func (e *Engine) WatchGrowth(expiringOnly bool) (worked bool) { return false }

// ForgetGrowth does nothing.
//
// Deprecated: Eviction goes only by the keys that exist.
func (e *Engine) ForgetGrowth() {}

// FollowEvictions does nothing.
//
// Deprecated: Eviction goes only by the keys that exist.
func (e *Engine) FollowEvictions(isLikely bool) {}
