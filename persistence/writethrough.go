package persistence

import "time"

// This file has write-through mode, in which effects reach the operating system before replies
// leave, so that they outlive the process under every policy. The goroutines that reply do the
// writing, and Tick syncs without making them wait.

// syncEvery is how often Tick syncs in write-through mode, unless the policy is No.
const syncEvery = int64(time.Second)

// WriteThroughWhen puts the log in write-through mode whenever on returns true. Collect then takes
// every batch at once, and callers must Flush before they reply. It must be called before the log
// is shared, and on must not use the log.
func (l *Log) WriteThroughWhen(on func() bool) { l.writesThrough = on }

// Flush returns when everything appended so far is written, though perhaps not synced. Concurrent
// callers share a write. While the disk fails it returns at once: Err says why, and Tick retries.
func (l *Log) Flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	position, offset := l.appended, l.offset
	for l.err == nil && !l.closed && (l.written < position || l.writtenOffset < min(offset, l.offset)) {
		if l.busy {
			l.free.Wait()
		} else {
			l.writeQueue(false)
		}
	}
}

// A backgroundSync is a sync of the increment during which writes continue.
type backgroundSync struct {
	size int64 // of the increment when the sync began
	done chan struct{}
	err  error // valid once done is closed
}

// syncInBackground syncs what has been written, and leaves the disk to others until that is done.
// The caller holds mu, which is released meanwhile.
func (l *Log) syncInBackground() {
	l.mu.Unlock()
	l.lockSyncing()
	defer l.unlockSyncing()
	l.mu.Lock()
	l.acquire()
	defer l.release()
	position, revision := l.written, l.revisions.written
	if l.disk.file == nil {
		return
	}
	running := &backgroundSync{size: l.disk.size, done: make(chan struct{})}
	l.disk.background, l.unsynced = running, false
	sync := l.disk.nextSync()
	l.aside(func() {
		running.err = sync()
		close(running.done)
	})
	var err error
	l.unlocked(func() { err = l.disk.awaitSync() })
	if err != nil {
		l.note(err)
		l.updateSizes()
	}
	if running.err == nil {
		l.durable = max(l.durable, position)
		l.revisions.synced = l.revisions.synced.Then(revision.In(l.revisions.written.Lineage))
		l.stats.Syncs++
	}
}

// awaitSync waits for the background sync, if there is one, and abandons the increment if that
// failed. The system may report a failure only once, so no other sync counts before this one.
func (d *disk) awaitSync() error {
	d.assertIncrement()
	running := d.background
	if running == nil {
		return nil
	}
	<-running.done
	d.background = nil
	if running.err != nil {
		d.giveUp()
		return running.err
	}
	d.synced, d.isManifestUnsynced = running.size, false
	return nil
}

// syncAhead shortens the sync that a rewrite is about to make while it holds up Flush. The caller
// holds mu, which is released meanwhile.
func (l *Log) syncAhead() {
	if l.writesThrough() {
		l.syncInBackground()
	}
}
