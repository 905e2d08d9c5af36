package spinlock

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// spins is how often a waiter looks before it sleeps, which takes some tens of microseconds. A holder
	// that takes longer has lost its core, or does something long.
	spins = 30_000

	// maxOvertaking is how long newcomers may overtake the first sleeper. Handing over at once would leave
	// the lock unused during every wake-up.
	maxOvertaking = 200 * time.Microsecond
)

// A Lock is unlocked if it is zero.
//
// No waiter starves. Sleepers are served in order, and the first reserves the lock once it has waited for
// maxOvertaking. After that, only those that have already seen no reservation get ahead of it, each once.
type Lock struct {
	held     atomic.Bool
	reserved atomic.Bool
	sleepers atomic.Int32

	mu    sync.Mutex
	queue []chan struct{}
}

// TryLock takes the lock if that needs no wait.
func (l *Lock) TryLock() bool {
	return !l.held.Load() && !l.reserved.Load() && l.held.CompareAndSwap(false, true)
}

// IsHeld reports whether anybody has the lock. It is for assertions.
func (l *Lock) IsHeld() bool { return l.held.Load() }

// Lock waits for the lock.
func (l *Lock) Lock() {
	for range spins {
		if l.TryLock() {
			return
		}
	}
	l.sleep()
}

// sleep misses no Unlock: it counts itself before it looks at the lock, and Unlock looks for sleepers after
// it has freed the lock.
func (l *Lock) sleep() {
	wake, since := make(chan struct{}, 1), time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue = append(l.queue, wake)
	l.sleepers.Add(1)
	for l.queue[0] != wake || !l.held.CompareAndSwap(false, true) {
		if l.queue[0] == wake && time.Since(since) >= maxOvertaking {
			l.reserved.Store(true)
		}
		l.mu.Unlock()
		<-wake
		l.mu.Lock()
	}
	l.queue = l.queue[1:]
	l.sleepers.Add(-1)
	l.reserved.Store(false)
}

// Unlock frees the lock.
func (l *Lock) Unlock() {
	l.held.Store(false)
	if l.sleepers.Load() > 0 {
		l.wakeFirst()
	}
}

func (l *Lock) wakeFirst() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) > 0 {
		select {
		case l.queue[0] <- struct{}{}:
		default:
		}
	}
}
