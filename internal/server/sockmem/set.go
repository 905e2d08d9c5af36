package sockmem

import (
	"cmp"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// sampleSize is how many sockets a sample has at least, which takes some 5 microseconds.
	sampleSize = 16
	// fillBytesPerMilli is how fast buffers are assumed to fill at most: 32 Gbit/s.
	fillBytesPerMilli = 4 << 20
	// The time between two samples is within these bounds.
	shortestPause, longestPause = time.Millisecond, 100 * time.Millisecond
	// tendEvery is the least time between two calls of Tend, each of which wakes a thread.
	tendEvery = 10 * time.Millisecond
	// budgetEvery is how often the budget is renewed, which reads a file in /proc.
	budgetEvery = 20 * time.Millisecond
	// smallBytes is what a socket with an ordinary request may always have: a page for that, and one
	// for its reply.
	smallBytes = 8 << 10
	// drainTimeout is how long the peer of a closed socket may take none of its output.
	drainTimeout = 2 * time.Minute
)

// Options are what a Set needs of its server. The functions are called by any goroutine that uses the
// Set, and must not use it themselves.
type Options struct {
	// Budget returns how many bytes the buffers of so many sockets may take now.
	Budget func(sockets int) int64
	// SpareFiles returns how many descriptors the Set may have for closed sockets.
	SpareFiles func() int
	// Uptime is a clock that never goes back.
	Uptime func() time.Duration
	// Evicted is told how many connections were reset, and what all buffers took before.
	Evicted func(connections int, bytes, budget int64)
}

// A Set is the sockets of a server. Any goroutine may use it. A nil Set watches nothing.
type Set struct {
	options   Options
	sampleDue atomic.Int64 // an uptime
	capRound  atomic.Int64 // counts the periods of capEvery

	mu        sync.Mutex // held whenever a descriptor is used, so that none is used after its Close
	all       map[*Socket]struct{}
	byConn    map[*net.TCPConn]*Socket
	draining  map[*Socket]drain
	uncapped  map[*Socket]struct{} // those that may get a cap
	bytes     int64                // the sum of the last measurements
	budget    int64
	budgetDue time.Duration
	drainDue  time.Duration
	capDue    time.Duration
}

// A drain is the progress of a closed socket's last output.
type drain struct {
	unsent int
	since  time.Duration
}

// NewSet returns an empty set. The caller must keep calling Tend.
func NewSet(options Options) *Set {
	return &Set{
		options:  options,
		all:      make(map[*Socket]struct{}),
		byConn:   make(map[*net.TCPConn]*Socket),
		draining: make(map[*Socket]drain),
		uncapped: make(map[*Socket]struct{}),
	}
}

// Bytes returns the sum of the last measurements.
func (set *Set) Bytes() int64 {
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.bytes
}

// Tend looks after the sockets that nobody reads or writes, and returns when to call it again.
func (set *Set) Tend() time.Duration {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.closeDrained()
	set.sampleIfDue()
	set.capQuiet()
	return max(tendEvery, time.Duration(set.sampleDue.Load())-set.options.Uptime())
}

// Close leaves the closed sockets to the kernel. All others must have been closed.
func (set *Set) Close() {
	set.mu.Lock()
	defer set.mu.Unlock()
	for s := range set.draining {
		set.remove(s)
	}
}

func (set *Set) isSampleDue() bool { return int64(set.options.Uptime()) >= set.sampleDue.Load() }

// The caller of the methods below holds mu.

func (set *Set) sampleIfDue() {
	if !set.isSampleDue() {
		return
	}
	began := set.options.Uptime()
	if began >= set.budgetDue {
		set.budget, set.budgetDue = set.options.Budget(len(set.all)), began+budgetEvery
	}
	if set.exceedsBudget() {
		set.evict()
	}
	now := set.options.Uptime()
	pause := time.Duration(min((set.budget-set.bytes)/fillBytesPerMilli, longestPause.Milliseconds())) * time.Millisecond
	if set.bytes > set.budget { // nobody is left to evict, so measuring must not take all the time
		pause = min(10*(now-began), longestPause)
	}
	set.sampleDue.Store(int64(now + max(shortestPause, pause)))
}

// exceedsBudget measures sockets in the map's random order, until the budget would hold even if the
// rest had grown like these. It returns true only after it has measured all.
func (set *Set) exceedsBudget() bool {
	var seen, growth int64
	left := int64(len(set.all))
	for s := range set.all {
		growth += max(0, set.measure(s))
		seen, left = seen+1, left-1
		if seen >= sampleSize && set.bytes+growth*left/seen <= set.budget {
			return false
		}
	}
	return set.bytes > set.budget
}

// measure returns by how much a socket's buffers have grown.
func (set *Set) measure(s *Socket) (growth int64) {
	set.control(s, func(fd int) {
		growth = bufferBytes(fd) - s.bytes
		s.bytes += growth
		set.bytes += growth
	})
	return growth
}

// evict resets connections until a quarter of the budget is free, so that it need not run again at once.
func (set *Set) evict() {
	var blocked, others []*Socket
	for s := range set.all {
		if s.bytes == 0 || s.spared {
			continue
		}
		set.control(s, func(fd int) {
			switch {
			case isBlocked(fd):
				blocked = append(blocked, s)
			case s.bytes > smallBytes || unreadBytes(fd) >= bulkBytes:
				others = append(others, s)
			}
		})
	}
	largestFirst := func(a, b *Socket) int { return cmp.Compare(b.bytes, a.bytes) }
	slices.SortFunc(blocked, largestFirst)
	slices.SortFunc(others, largestFirst)
	before, evicted := set.bytes, 0
	for _, s := range append(blocked, others...) {
		if set.bytes <= set.budget/4*3 {
			break
		}
		set.control(s, reset)
		set.remove(s)
		evicted++
	}
	if evicted > 0 {
		set.options.Evicted(evicted, before, set.budget)
	}
}

// keepDraining takes a descriptor of a socket that is about to be closed, if the kernel would keep
// its output. With unread input it would not, since closing then resets the connection.
func (set *Set) keepDraining(fd int) {
	unsent := unsentBytes(fd)
	if unsent == 0 || unreadBytes(fd) > 0 {
		return
	}
	own, err := duplicate(fd)
	if err != nil {
		reset(fd)
		return
	}
	s := &Socket{set: set, fd: own}
	set.all[s], set.draining[s] = struct{}{}, drain{unsent, set.options.Uptime()}
	set.measure(s)
}

// closeDrained ends the closed sockets that are done, or that have waited for too long.
func (set *Set) closeDrained() {
	now := set.options.Uptime()
	if len(set.draining) == 0 || now < set.drainDue {
		return
	}
	set.drainDue = now + longestPause
	spare := set.options.SpareFiles()
	for s, last := range set.draining {
		switch unsent := unsentBytes(s.fd); {
		case unsent == 0 || unreadBytes(s.fd) > 0 || bufferBytes(s.fd) == 0:
			set.remove(s)
		case len(set.draining) > spare, unsent == last.unsent && now-last.since >= drainTimeout:
			reset(s.fd)
			set.remove(s)
		case unsent < last.unsent:
			set.draining[s] = drain{unsent, now}
		}
	}
}

// control calls use with a socket's descriptor, unless the socket has left the set or is closed.
func (set *Set) control(s *Socket, use func(fd int)) {
	if _, isWatched := set.all[s]; !isWatched {
		return
	}
	if s.conn == nil {
		use(s.fd)
	} else if s.raw.Control(func(fd uintptr) { use(int(fd)) }) != nil {
		set.remove(s)
	}
}

func (set *Set) remove(s *Socket) {
	if _, isOwn := set.draining[s]; isOwn {
		closeDescriptor(s.fd)
	}
	set.bytes -= s.bytes
	s.bytes = 0
	delete(set.all, s)
	delete(set.uncapped, s)
	delete(set.draining, s)
	if set.byConn[s.conn] == s {
		delete(set.byConn, s.conn)
	}
}
