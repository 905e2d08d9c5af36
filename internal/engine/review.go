package engine

// This file walks over all keys, bit by bit, to find out which of Engine.suffixes are still in use.

// A review is the progress of that walk.
type review struct {
	db     int
	cursor uint64
	swaps  uint64 // as Engine.swaps was when the walk began
}

// A call of Sweep looks at so many keys for a review, which takes a few microseconds on a busy shard.
const reviewedKeysIfBusy, reviewedKeysIfIdle = 32, 1024

// ReviewSuffixes has Sweep drop the suffixes that no key has, if there may be many of them. Whoever decides
// on keys without NoteKey must afterwards add their suffixes again.
func (e *Engine) ReviewSuffixes() {
	if e.suffixes.BeginReview() {
		e.review = review{swaps: e.swaps}
	}
}

// continueReview takes a step of the review, if there is one, and reports whether more remain.
func (e *Engine) continueReview(idle bool) (more bool) {
	if !e.suffixes.InReview() {
		return false
	}
	r := &e.review
	if r.swaps != e.swaps { // keys may have moved into a database that has been passed
		*r = review{swaps: e.swaps}
	}
	count := reviewedKeysIfBusy
	if idle {
		count = reviewedKeysIfIdle
	}
	for ; r.db < Databases; r.db++ {
		r.cursor = e.ScanValues(r.db, r.cursor, count, func(key []byte, _ Value) { e.suffixes.Confirm(key) })
		if r.cursor != 0 {
			return true
		}
	}
	e.suffixes.EndReview()
	return false
}
