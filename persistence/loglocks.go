package persistence

import (
	"bytes"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/sys/invariants"
	"github.com/cellserver/cellserver/internal/sys/longlock"
)

// logLocks are the four locks of a Log. The build tag invariants asserts their rules:
//
//  1. They are taken in the order listing, syncing, mu. The disk is acquired and released under mu, and
//     its holder waits for neither listing nor syncing.
//  2. Only the goroutine that has acquired the disk uses the increment.
//  3. Only the holder of listing uses the manifest or creates files for it, and only while the log is open.
//     After Close, their names may belong to another log.
//  4. Nobody uses a file while holding mu, so that a disk that hangs does not hold up Err and Stats.
type logLocks struct {
	listing longlock.Mutex // held while a rewrite changes the files or the manifest
	syncing longlock.Mutex // held during a background sync
	mu      stateMutex     // guards the fields of the Log
	free    sync.Cond      // signals that busy has become false
	busy    bool           // a goroutine has acquired the disk

	listingHolder, syncingHolder, diskHolder holder
}

// A stateMutex knows its holder, also across a wait for a sync.Cond.
type stateMutex struct {
	mutex sync.Mutex
	holder
}

func (m *stateMutex) Lock() {
	m.mutex.Lock()
	m.enter()
}

func (m *stateMutex) Unlock() {
	m.leave()
	m.mutex.Unlock()
}

func (l *logLocks) lockListing() {
	l.syncingHolder.assertNotCaller("listing is taken after syncing")
	l.diskHolder.assertNotCaller("listing is taken after the disk")
	l.mu.assertNotCaller("listing is taken after mu")
	l.listing.Lock()
	l.listingHolder.enter()
}

// tryLockListing does not wait, so the caller may hold any other lock.
func (l *logLocks) tryLockListing() bool {
	taken := l.listing.TryLock()
	if taken {
		l.listingHolder.enter()
	}
	return taken
}

func (l *logLocks) unlockListing() {
	l.listingHolder.leave()
	l.listing.Unlock()
}

func (l *logLocks) lockSyncing() {
	l.diskHolder.assertNotCaller("syncing is taken after the disk")
	l.mu.assertNotCaller("syncing is taken after mu")
	l.syncing.Lock()
	l.syncingHolder.enter()
}

func (l *logLocks) unlockSyncing() {
	l.syncingHolder.leave()
	l.syncing.Unlock()
}

// acquire waits until the disk is free, and takes it. The caller holds mu.
func (l *logLocks) acquire() {
	l.mu.assertCaller("the disk is acquired without mu")
	l.diskHolder.assertNotCaller("the disk is acquired twice")
	for l.busy {
		l.free.Wait()
	}
	l.busy = true
	l.diskHolder.enter()
}

// release frees the disk. The caller holds mu.
func (l *logLocks) release() {
	l.mu.assertCaller("the disk is released without mu")
	l.diskHolder.leave()
	l.busy = false
	l.free.Broadcast()
}

// unlocked runs work on the disk without mu. The caller holds mu and has acquired the disk.
func (l *logLocks) unlocked(work func()) {
	l.diskHolder.assertCaller("work on the disk begins without it")
	l.mu.Unlock()
	defer l.mu.Lock()
	work()
}

// aside runs work that does not use the increment, and lets writes continue meanwhile. The caller holds
// mu and has acquired the disk.
func (l *logLocks) aside(work func()) {
	l.release()
	l.mu.Unlock()
	work()
	l.mu.Lock()
	l.acquire()
}

// assertIncrement asserts rules 2 and 4. OpenLog needs no locks, since nobody else has the log yet.
func (d *disk) assertIncrement() {
	if invariants.Enabled && d.locks != nil {
		d.locks.diskHolder.assertCaller("the increment is used without the disk")
		d.locks.mu.assertNotCaller("the increment is used under mu")
	}
}

// assertManifest asserts rules 3 and 4.
func (d *disk) assertManifest() {
	if invariants.Enabled && d.locks != nil {
		d.locks.listingHolder.assertCaller("the manifest is used without listing")
		d.locks.mu.assertNotCaller("the manifest is used under mu")
		if d.isClosed {
			panic("persistence: the manifest is used after Close")
		}
	}
}

// A holder is the goroutine that has a lock. Without the build tag invariants, its methods do nothing.
type holder struct{ goroutine atomic.Uint64 }

func (h *holder) enter() {
	if invariants.Enabled {
		h.goroutine.Store(goroutineID())
	}
}

func (h *holder) leave() {
	if invariants.Enabled {
		h.assertCaller("a lock is released by a goroutine that does not hold it")
		h.goroutine.Store(0)
	}
}

func (h *holder) assertCaller(fault string) {
	if invariants.Enabled && h.goroutine.Load() != goroutineID() {
		panic("persistence: " + fault)
	}
}

func (h *holder) assertNotCaller(fault string) {
	if invariants.Enabled && h.goroutine.Load() == goroutineID() {
		panic("persistence: " + fault)
	}
}

// traceStart is shared, so that the tests which count allocations also pass under the tag.
var traceStart struct {
	sync.Mutex
	text [len("goroutine 18446744073709551615 ")]byte
}

// goroutineID reads the caller's number from the first line of its stack trace, which is slow.
func goroutineID() (id uint64) {
	traceStart.Lock()
	defer traceStart.Unlock()
	runtime.Stack(traceStart.text[:], false)
	digits, _, _ := bytes.Cut(traceStart.text[len("goroutine "):], []byte(" "))
	for _, digit := range digits {
		id = 10*id + uint64(digit-'0')
	}
	return id
}
