package accesslog

import "slices"

// A window holds calls back, so that it can visit them in the order of time.
type window struct {
	visit        func([]Call) error
	pending      []Call
	visitedNanos int64
}

func (w *window) add(c Call) {
	if len(w.pending) > SortWindow/2 && cap(w.pending) < 2*SortWindow { // growing by steps would hold two copies
		w.pending = append(make([]Call, 0, 2*SortWindow+(maxOpenFiles+1)*batchCalls), w.pending...)
	}
	w.pending = append(w.pending, c)
}

// release visits all calls but the latest few.
func (w *window) release(kept int) error {
	n := len(w.pending) - kept
	sortCalls(w.pending)
	w.visitedNanos = w.pending[n-1].Nanos
	err := w.visit(w.pending[:n])
	w.pending = slices.Delete(w.pending, 0, n)
	return err
}
