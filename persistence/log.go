package persistence

import (
	"errors"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// collectEvery is how long effects are collected unless the policy is Always.
	collectEvery = int64(time.Second)
	// retryEvery is how long to wait after a write that failed.
	retryEvery = int64(time.Second)
	// maxRewriteDelay is the longest wait after failed rewrites; the wait starts at retryEvery and doubles each time.
	maxRewriteDelay = int64(time.Minute)
	// maxQueuedBytes is how much memory effects may take while the disk fails: little even in a small container, since new keys
	// may keep coming. Beyond it, a new base makes up for them.
	maxQueuedBytes = 16 << 20
	// maxQueuedItems limits the number of other items that wait, such as repeated swaps of databases.
	maxQueuedItems = 1 << 16
	// keptSpares is how many empty batches are kept, of a megabyte or two each.
	keptSpares = 4
	// keptItems is the longest queue whose memory is reused.
	keptItems = 1024
)

// ErrClosed is returned by a closed log.
var ErrClosed = errors.New("the append only file is closed")

// Log is an append-only file in several parts, as in Redis. All methods are safe for concurrent use. Only Commit, Flush, Persist,
// Retry, Tick, Rewrite, Finish and Close wait for the disk.
type Log struct {
	place  Place
	epoch  atomic.Uint64 // incremented when batches are due
	clock  atomic.Int64  // the latest time passed in, Unix ns
	always atomic.Bool   // the policy is Always

	writesThrough func() bool // see WriteThroughWhen

	logLocks // mu guards all that follows

	settings Settings
	queue    []item
	writing  []item // taken from the queue by the goroutine that uses disk
	emptied  []item // the memory of an earlier queue, so that a write allocates nothing
	appended uint64 // number of items ever queued
	written  uint64 // how many of them the operating system has
	durable  uint64 // how many of them are synced
	err      error  // why the last attempt failed; nil if it succeeded
	closed   bool
	unsynced bool   // something was written after the last sync began
	swaps    uint64 // number of swaps of databases, ever
	outdated bool   // by StartOver; the disk does not know yet
	spare    []*Batch
	stats    Stats

	beginning bool // Rewrite is running

	offset        int64 // see RecordOffset
	writtenOffset int64 // its value at the last write
	revisions     revisions

	schedule
	disk disk
}

// A schedule says when a log's timed work is due, in Unix ns.
type schedule struct {
	epochNanos  int64 // of the last change of epoch
	syncNanos   int64 // of the last background sync
	lookNanos   int64 // of the last look at the files
	retryNanos  int64 // no retry before this
	rewriteNext int64 // no rewrite before this
	rewriteWait int64 // after the next rewrite that fails
}

// Stats are INFO's figures on a log.
type Stats struct {
	BaseBytes       int64 // of the base
	CurrentBytes    int64 // of all files
	QueuedItems     int   // batches that wait to be written
	QueuedBytes     int   // of memory that they and those being written take
	Records         uint64
	Syncs           uint64
	WriteErrors     uint64 // failed attempts to write or sync
	Rewrites        uint64 // completed ones
	Rewriting       bool
	WaitingForBase  bool  // the files on disk are of no use until the next rewrite is complete
	LastRewriteFail error // nil: the last one went well
}

// Collect takes over the batch when the policy wants that, and leaves it empty. It must be called at the end of each pass that
// may have put effects into the batch, and at least every 100 ms. It returns the log's position after the batch, for Commit; 0
// if it took nothing.
func (l *Log) Collect(b *Batch, nowNanos int64) (position uint64) {
	if len(b.records) == 0 {
		b.epoch = l.epoch.Load()
		return 0
	}
	if l.always.Load() || l.writesThrough() || b.epoch != l.epoch.Load() || b.isFull() {
		l.tell(nowNanos)
		return l.Append(b)
	}
	return 0
}

func (l *Log) tell(nowNanos int64) {
	for {
		told := l.clock.Load()
		if told >= nowNanos || l.clock.CompareAndSwap(told, nowNanos) {
			return
		}
	}
}

// Append takes over the batch at once, and leaves it empty. It returns the log's position after the batch.
func (l *Log) Append(b *Batch) (position uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.take(b, false)
	return l.appended
}

// take queues the batch's effects, and leaves it empty. The caller holds mu.
func (l *Log) take(b *Batch, continues bool) {
	if len(b.records) == 0 {
		return
	}
	var taken *Batch
	if n := len(l.spare); n > 0 {
		taken, l.spare = l.spare[n-1], l.spare[:n-1]
	} else {
		taken = &Batch{}
	}
	*taken, *b = *b, *taken
	b.epoch = l.epoch.Load()
	l.enqueue(item{batch: taken, continues: continues})
}

// flushDatabase and swapDatabases record changes that affect all shards: see ShardLog.
func (l *Log) flushDatabase(db int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.enqueue(item{db: db})
}

func (l *Log) swapDatabases(a, b int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.swaps++
	l.enqueue(item{db: a, with: b, swapped: true})
}

func (l *Log) enqueue(i item) {
	if l.closed {
		return
	}
	l.queue = append(l.queue, i)
	l.appended++
}

// flushQueue writes the queued items and, unless the policy is No, syncs. The caller holds mu, which is released meanwhile.
func (l *Log) flushQueue() { l.writeQueue(true) }

// writeQueue is flushQueue for callers that may not want to wait for a sync.
func (l *Log) writeQueue(maySync bool) {
	l.acquire()
	defer l.release()
	l.settle()
	items, position := l.queue, l.appended
	settings, clock := l.settings, l.clock.Load()
	syncs := maySync && settings.Policy != No
	var offset int64
	if l.offset > l.writtenOffset {
		offset = l.offset
	}
	if len(items) == 0 && offset == 0 && l.err == nil && !(syncs && l.owesSync(settings)) {
		l.written = position
		return
	}
	end := trailer{offset: offset}
	if len(items) > 0 && !l.outdated {
		end.revision = l.revisions.forWrite()
	}
	l.writing, l.queue, l.emptied = items, l.emptied, nil
	var records uint64
	var err error
	l.unlocked(func() {
		if settings.Policy == Always {
			if err = l.disk.intact(); err != nil {
				return
			}
		}
		records, err = l.disk.append(items, end, clock)
		if err == nil && settings.Policy != Always {
			l.disk.answered = l.disk.size
		}
		if err == nil && syncs {
			err = l.disk.sync()
		}
	})
	l.writing = nil
	l.note(err)
	switch {
	case err == nil:
		l.written, l.writtenOffset = position, max(l.writtenOffset, offset)
		l.stats.Records += records
		l.unsynced = !syncs
		l.revisions.written = l.revisions.written.Then(end.revision)
		if syncs {
			l.durable, l.revisions.synced = position, l.revisions.written
			l.stats.Syncs++
		}
		l.recycle(items)
	case l.disk.file == nil: // the coming rewrite will include them
		l.written, l.writtenOffset = position, max(l.writtenOffset, offset)
		if l.err == nil {
			l.durable = position // at the start, no client has been promised anything yet
		}
	default:
		l.keep(items)
	}
	l.updateSizes()
}

// StartOver says that other keys, of which the log knows nothing, have replaced all that there were. The files stay as they are until
// a new base is complete, for which RewriteDue asks at once. After a crash before that, they bring back the keyspace as it was before the
// replacement. StartOver does not wait for the disk.
func (l *Log) StartOver() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue, l.outdated, l.offset = nil, true, 0
}

// settle does on disk what StartOver has asked for. The caller holds mu and has acquired the disk.
func (l *Log) settle() {
	if l.outdated {
		l.outdated, l.writtenOffset = false, 0
		l.revisions = revisions{source: l.revisions.source, ofWrite: l.revisions.ofWrite}
		l.stats.WaitingForBase = true
		l.unlocked(l.disk.outdate)
	}
}

// keep puts items that could not be written back into the queue, unless a rewrite has become cheaper.
func (l *Log) keep(items []item) {
	l.queue = append(merge(items), l.queue...)
	if bytesOf(l.queue) > maxQueuedBytes || len(l.queue) > maxQueuedItems {
		l.queue = nil
		l.unlocked(l.disk.giveUp)
	}
}

// note records or clears the reason why nothing reaches the disk. While a rewrite is pending, its reason stays.
func (l *Log) note(err error) {
	switch {
	case err == nil && !l.disk.waiting:
		l.err = nil
	case err != nil && !errors.Is(err, errNoIncrement):
		l.err = err
		l.stats.WriteErrors++
		l.retryNanos = l.clock.Load() + retryEvery
	}
}

func (l *Log) updateSizes() {
	l.stats.BaseBytes = l.disk.baseBytes
	l.stats.CurrentBytes = l.disk.total()
	l.stats.Rewriting = l.disk.rewrite != nil
	l.stats.WaitingForBase = l.disk.waiting
}

func (l *Log) recycle(items []item) {
	for _, i := range items {
		if i.batch != nil && len(l.spare) < keptSpares {
			i.batch.empty()
			l.spare = append(l.spare, i.batch)
		}
	}
	if cap(items) <= keptItems {
		clear(items)
		l.emptied = items[:0]
	}
}

// Position returns how much has been appended so far.
func (l *Log) Position() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.appended
}

// Commit returns when everything up to a position is as safe as the policy requires before a reply may leave. Under Always,
// that means on disk; all waiting callers share a sync. An error means that it is not safe yet, but may be later: the effects
// stay in the queue.
func (l *Log) Commit(position uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	target := min(position, l.appended) // the position may come from an earlier log
	for l.settings.Policy == Always && l.durable < target {
		switch {
		case l.err != nil:
			return l.err
		case l.closed:
			return ErrClosed
		case l.busy:
			l.free.Wait()
		default:
			l.flushQueue()
		}
	}
	return nil
}

// owesSync reports whether the policy wants a sync for what has been appended or written.
func (l *Log) owesSync(settings Settings) bool {
	return (l.unsynced || l.durable < l.appended) && settings.Policy != No
}

// IsSynced reports whether everything up to a position would survive the machine. Under the policy No, nothing is known to.
func (l *Log) IsSynced(position uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	waits := l.stats.WaitingForBase || l.outdated
	return l.settings.Policy != No && !waits && l.err == nil && l.durable >= min(position, l.appended)
}

// Tick does the log's timed work. A goroutine that may wait for the disk should call it about every 100 ms.
func (l *Log) Tick(nowNanos int64) {
	l.tell(nowNanos)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.followClockBack(nowNanos)
	if nowNanos-l.epochNanos >= collectEvery {
		l.epochNanos = nowNanos
		l.epoch.Add(1)
	}
	if nowNanos-l.lookNanos >= lookEvery && !l.closed && !l.busy && l.tryLockListing() {
		l.lookNanos = nowNanos
		l.look(l.disk.look)
		l.unlockListing()
	}
	idle := len(l.queue) == 0 && l.offset <= l.writtenOffset && !l.owesSync(l.settings)
	if l.closed || idle || l.err != nil && nowNanos < l.retryNanos {
		return
	}
	if !l.writesThrough() || l.settings.Policy == Always {
		l.flushQueue()
		return
	}
	l.writeQueue(false)
	if l.owesSync(l.settings) && nowNanos-l.syncNanos >= syncEvery {
		l.syncNanos = nowNanos
		l.syncInBackground()
	}
}

// followClockBack lets a log that starts over go on at an earlier time. Otherwise its new files would
// have the later one, and it would not sync again before that. The caller holds mu.
func (l *Log) followClockBack(nowNanos int64) {
	if (l.outdated || l.stats.WaitingForBase) && nowNanos < l.clock.Load()-collectEvery {
		l.clock.Store(nowNanos)
		l.schedule = schedule{rewriteWait: l.rewriteWait}
	}
}

// look checks whether the files are as the log left them. The caller holds mu, which is released meanwhile.
func (l *Log) look(check func() error) {
	l.acquire()
	defer l.release()
	var err error
	l.unlocked(func() { err = check() })
	if err != nil {
		l.note(err)
		l.updateSizes()
	}
}

// Err returns why appended effects do not reach the disk, or nil while they do. Under Always, changes must be refused while it
// returns an error.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Misconfigured returns the reply that refuses a change, in Redis's words.
func Misconfigured(err error) string {
	reason := err
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		reason = inner // the system's own words, without our path
	}
	text := reason.Error()
	if text != "" {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return "MISCONF Errors writing to the AOF file: " + text
}

// Configure changes the settings.
func (l *Log) Configure(settings Settings) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settings = settings
	l.always.Store(settings.Policy == Always)
}

// Stats returns the figures for INFO.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	stats := l.stats
	stats.QueuedItems, stats.QueuedBytes = len(l.queue), bytesOf(l.queue)+bytesOf(l.writing)
	stats.WaitingForBase = stats.WaitingForBase || l.outdated
	stats.Rewriting = stats.Rewriting || l.beginning
	return stats
}

// Close writes and syncs the queued items, whatever the policy, and closes the files. Batches that were not appended are lost.
// A rewrite that is under way fails with ErrClosed.
func (l *Log) Close() error {
	l.lockListing()
	defer l.unlockListing()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return ErrClosed
	}
	l.flushQueue()
	l.acquire()
	defer l.release()
	l.writeLastRevision()
	l.closed, l.disk.isClosed = true, true
	err := l.err
	l.unlocked(l.disk.cancelRewrite)
	l.unlocked(func() { err = errors.Join(err, l.disk.close(), l.disk.unlock()) })
	if err == nil {
		l.revisions.synced = l.revisions.written
	}
	return err
}

// Folder returns the path of the folder that has the log's files.
func (l *Log) Folder() string { return l.place.folder() }
