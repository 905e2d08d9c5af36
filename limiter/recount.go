package limiter

import "sync/atomic"

// A recountWatch notices a window's key that is used with two counts. Such limits share a counter.
// That is meant when a caller's plan changes, and a mistake when a route's limit has the name of the
// application's. It remembers only a few keys, and only until it has noticed one.
type recountWatch struct {
	noticed atomic.Bool
	last    [256]atomic.Uint64 // the upper half of a key's hash, and the lower half of its count
}

// isFirstRecount reports true at most once. hash is that of the key.
func (w *recountWatch) isFirstRecount(hash uint64, count int64) bool {
	if w.noticed.Load() {
		return false
	}
	slot, now := &w.last[hash%uint64(len(w.last))], hash>>32<<32|uint64(uint32(count))
	before := slot.Load()
	if before == now {
		return false
	}
	slot.Store(now)
	return before>>32 == now>>32 && !w.noticed.Swap(true)
}
