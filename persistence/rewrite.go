package persistence

import (
	"cmp"
	"errors"
	"syscall"
)

// ErrRewriting is returned for a second rewrite at the same time, in Redis's words.
var ErrRewriting = errors.New("ERR Background append only file rewriting already in progress")

// ErrSwapped ends a rewrite during which databases were swapped or replaced, because the walk has visited some keys before
// that and others after it. The rewrite has to be started again.
var ErrSwapped = errors.New("databases were exchanged during the rewrite")

// startingIncrementBytes is how much longer than the base the increments may be after a rewrite or a start,
// without that counting as growth.
const startingIncrementBytes = 1 << 20

// Rewrite makes a new base for a log, piece by piece. Only one goroutine may use Write and Finish.
//
// Its correctness depends on the order. First the log continues in a new increment. Then the caller walks through the keyspace
// and writes each entry once, as it is when the walk reaches it. So every change that comes after the walk has passed is in the
// new increment, and replaying that over the base gives the current state, since its records are absolute. Last, a single
// change of the manifest puts the base and the increment in place of everything before them.
type Rewrite struct {
	log   *Log
	base  *newBase
	swaps uint64 // of the log when it began
}

// RewriteDue reports whether a rewrite should begin, either because the log has grown as much as the settings say, or because
// the log waits for one, or because its increment has reached a limit on file size.
func (l *Log) RewriteDue(nowNanos int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !l.mayRewrite(nowNanos):
		return false
	case l.disk.waiting || l.outdated:
		return true
	case l.err != nil:
		return errors.Is(l.err, syscall.EFBIG) && l.settings.RewritePercentage > 0
	}
	// Growth is a share of the base, not of all files as in Redis. Nor can a slow rewrite or a restart,
	// which both begin with long increments, put the next rewrite off without bound.
	total, base := l.disk.total(), max(l.disk.baseBytes, 1)
	growth := total - min(l.disk.rewriteBytes, 2*base+startingIncrementBytes)
	percentage := int64(l.settings.RewritePercentage)
	return percentage > 0 && total > l.settings.RewriteMinBytes && growth*100/base >= percentage
}

// MayRewrite reports whether the log works, and no rewrite is under way or has just failed.
func (l *Log) MayRewrite(nowNanos int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mayRewrite(nowNanos) && l.err == nil
}

func (l *Log) mayRewrite(nowNanos int64) bool {
	return !l.closed && !l.busy && !l.beginning && l.disk.rewrite == nil && nowNanos >= l.rewriteNext
}

// Rewrite begins a rewrite. The walk through the keyspace must not begin before it has returned.
func (l *Log) Rewrite(header RDBHeader) (*Rewrite, error) {
	if l.Stats().Rewriting { // without waiting for that rewrite's syncs
		return nil, ErrRewriting
	}
	l.lockListing()
	defer l.unlockListing()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acquire()
	defer l.release()
	switch {
	case l.closed:
		return nil, ErrClosed
	case l.disk.rewrite != nil:
		return nil, ErrRewriting
	}
	l.followClockBack(header.ClockNanos)
	l.beginning = true
	defer func() { l.beginning = false }()
	var next *preparedIncrement
	var err error
	if !l.disk.waiting {
		l.aside(func() { next, err = l.disk.prepareIncrement(header.ClockNanos) })
	}
	l.release()
	l.syncAhead()
	l.flushQueue()
	l.acquire()
	if errors.Is(l.err, syscall.EFBIG) && !l.disk.waiting && next != nil {
		// Only this increment is full, so the base makes up for what it can't take. On a full disk the
		// increment is kept instead: it needs far less room to recover than a base does.
		l.queue = nil
		l.unlocked(l.disk.giveUp)
	}
	if failure := l.err; failure != nil && !l.disk.waiting {
		if next != nil {
			l.aside(func() { l.disk.discardPrepared(next) })
		}
		if errors.Is(failure, syscall.EFBIG) {
			l.rewriteFailed(failure) // or RewriteDue would ask again at once
		}
		return nil, failure
	}
	swaps := l.swaps
	header.Revision = l.revisions.current()
	var base *newBase
	if err == nil || l.disk.waiting {
		l.unlocked(func() { base, err = l.disk.beginRewrite(header, next) })
	}
	if err != nil {
		l.rewriteFailed(err)
		return nil, err
	}
	base.offset, base.revision, base.position = l.offset, header.Revision, l.written
	l.disk.rewrite = base
	l.updateSizes()
	return &Rewrite{log: l, base: base, swaps: swaps}, nil
}

// rewriteFailed records a failure and postpones the next rewrite. The caller holds mu and has acquired the disk.
func (l *Log) rewriteFailed(err error) {
	if !errors.Is(err, ErrSwapped) { // not a failure of the disk, so another may begin at once
		l.stats.LastRewriteFail = err
		l.rewriteNext = l.clock.Load() + l.rewriteWait
		l.rewriteWait = min(2*l.rewriteWait, maxRewriteDelay)
	}
	if l.disk.waiting {
		if !errors.Is(err, ErrSwapped) {
			l.err = cmp.Or(l.err, err)
			l.disk.lost = true // nothing watches the files meanwhile, so the folder may be gone
		}
		// The increment would have gaps, since effects that can't be written are not kept for it.
		l.unlocked(l.disk.dropIncrement)
	}
	l.updateSizes()
}

// Write writes entries of a database, made by AppendEntry. After an error, the rewrite must be aborted.
func (r *Rewrite) Write(db int, entries []byte) error { return r.base.writer.Write(db, entries) }

// Flush hands what Write has buffered to the operating system. Write reports a failure.
func (r *Rewrite) Flush() { r.base.writer.flush() }

// Abort ends a rewrite without a base. The log continues as it is.
func (r *Rewrite) Abort(reason error) {
	r.base.file.discard()
	l := r.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acquire()
	defer l.release()
	l.disk.rewrite = nil
	l.rewriteFailed(reason)
}

// Finish makes the completed base the log's. After an error, the log continues without it, and the rewrite is over.
// It frees the old files in small steps, as long as pause returns true before each, or at once if pause is nil.
func (r *Rewrite) Finish(pause func() bool) error {
	l := r.log
	l.mu.Lock()
	swapped := l.swaps != r.swaps
	l.mu.Unlock()
	if swapped {
		r.Abort(ErrSwapped)
		return ErrSwapped
	}
	err := r.base.writer.Close()
	if err == nil {
		err = r.base.file.finish()
	}
	if err != nil {
		r.Abort(err)
		return err
	}
	l.lockListing()
	defer l.unlockListing()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acquire()
	defer l.release()
	if err := l.switchBase(r.base); err != nil {
		l.unlocked(r.base.file.discard)
		l.disk.rewrite = nil
		l.rewriteFailed(err)
		return err
	}
	l.updateSizes()
	l.removeHistory(pause)
	l.disk.rewrite = nil
	l.rewriteNext, l.rewriteWait = 0, retryEvery
	l.stats.Rewrites++
	l.stats.LastRewriteFail = nil
	l.updateSizes()
	return nil
}

// switchBase syncs the increment and lists a completed base. Writes wait for none of these syncs, unless
// the disk is waiting for the base. The caller holds listing and mu, and has acquired the disk.
func (l *Log) switchBase(base *newBase) (err error) {
	d := &l.disk
	l.settle()
	switch {
	case !base.isLast:
		l.unlocked(func() { err = d.carryOffset(base, l.clock.Load()) })
	case l.appended > base.position:
		err = errNotLast
	default:
		l.unlocked(func() { err = d.emptyIncrement(base) })
	}
	if err != nil {
		return err
	}
	l.release()
	l.syncInBackground()
	l.acquire()
	if l.settle(); base.doomed != nil {
		return base.doomed
	}
	if d.waiting {
		l.unlocked(func() { err = d.listBase(base) })
		if err == nil {
			d.waiting, l.err = false, nil
		}
	} else {
		// If the increment is abandoned meanwhile, what was synced of it still completes the base.
		l.aside(func() { err = d.listBase(base) })
	}
	if err == nil {
		d.baseBytes, d.earlierBytes = base.writer.Written(), 0
		d.rewriteBytes = d.total()
		l.revisions.written, l.revisions.synced = base.revision.Then(l.revisions.written), base.revision.Then(l.revisions.synced)
	}
	return err
}

// removeHistory removes the files that a rewrite has replaced, while writes continue. That is slow for a
// large file, so Close need not wait either. The caller holds listing and mu, and has acquired the disk.
func (l *Log) removeHistory(pause func() bool) {
	history := l.disk.manifest.history
	if len(history) == 0 {
		return
	}
	l.aside(func() {
		l.unlockListing()
		defer l.lockListing()
		l.disk.removeFiles(history, pause)
	})
	if !l.closed && !l.disk.lost {
		l.aside(l.disk.unlistHistory)
	}
}
