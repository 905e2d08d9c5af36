package sockmem

import (
	"net"
	"sync/atomic"
	"syscall"
)

const (
	// clockEveryBytes is how much a socket moves before it asks whether a sample is due. The goroutine
	// that calls Tend may have to wait for a processor when many sockets are busy.
	clockEveryBytes = 16 << 10
	// measureEveryBytes is how much it moves before it is measured: thousands of ordinary calls.
	measureEveryBytes = 256 << 10
	// fewBytes fit into any peer's window. A client that connects for each call moves less, and so
	// costs no system call when it is closed.
	fewBytes = 2 << 10
)

// A Socket is a member of a Set. Any goroutine may use it. A nil Socket does nothing.
type Socket struct {
	set    *Set
	fd     int // if conn is nil
	conn   *net.TCPConn
	raw    syscall.RawConn // of conn
	moved  atomic.Uint64
	spared bool  // guarded by set.mu
	bytes  int64 // at the last measurement; guarded by set.mu

	beforeCap atomic.Pointer[receiveSizes] // nil: its receive buffer has no cap
	lastBulk  atomic.Int64                 // the capRound of its last large read
}

// WatchDescriptor adds a TCP socket. Its owner must call Received and Moved, and Closing or Forget
// before it closes the descriptor.
func (set *Set) WatchDescriptor(fd int) *Socket {
	if set == nil || !isSupported {
		return nil
	}
	s := &Socket{set: set, fd: fd}
	set.mu.Lock()
	defer set.mu.Unlock()
	set.all[s] = struct{}{}
	set.sampleIfDue() // a socket may be full when it is accepted
	set.allowCap(s)
	return s
}

// Watch returns the TCP socket below a connection, or nil if there is none. It adds the socket unless
// the set has it already. The socket leaves the set by itself some time after it is closed.
func (set *Set) Watch(conn net.Conn) *Socket {
	if upper, has := conn.(interface{ NetConn() net.Conn }); has {
		return set.Watch(upper.NetConn())
	}
	tcp, isTCP := conn.(*net.TCPConn)
	if set == nil || !isSupported || !isTCP {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	set.mu.Lock()
	defer set.mu.Unlock()
	if s := set.byConn[tcp]; s != nil {
		return s
	}
	set.pruneClosed()
	s := &Socket{set: set, conn: tcp, raw: raw}
	set.all[s], set.byConn[tcp] = struct{}{}, s
	set.sampleIfDue()
	return s
}

// pruneClosed checks a few connections for each new one, so that closed ones stay a minority.
func (set *Set) pruneClosed() {
	left := 4
	for _, s := range set.byConn {
		set.control(s, func(int) {})
		left--
		if left == 0 {
			return
		}
	}
}

// Moved records that n bytes were read or written. It may reset any connection, also this one.
func (s *Socket) Moved(n int) {
	if s == nil || n <= 0 {
		return
	}
	moved, set := s.moved.Add(uint64(n)), s.set
	if moved%measureEveryBytes < uint64(n) || moved%clockEveryBytes < uint64(n) && set.isSampleDue() {
		set.mu.Lock()
		defer set.mu.Unlock()
		set.measure(s)
		set.sampleIfDue()
	}
}

// Spare says whether the connection must never be reset or capped. Its buffers count either way.
func (s *Socket) Spare(spared bool) {
	if s == nil {
		return
	}
	s.set.mu.Lock()
	defer s.set.mu.Unlock()
	s.spared = spared
	if spared {
		s.set.liftCap(s)
	}
}

// Closing says that the owner is about to close the socket. Output that the peer has not taken yet
// is still sent, and goes on counting.
func (s *Socket) Closing() {
	if s == nil {
		return
	}
	s.set.mu.Lock()
	defer s.set.mu.Unlock()
	if s.conn != nil || s.moved.Load() > fewBytes {
		s.set.control(s, s.set.keepDraining)
	}
	s.set.remove(s)
}

// Forget removes a socket that goes to another owner.
func (s *Socket) Forget() {
	if s == nil {
		return
	}
	s.set.mu.Lock()
	defer s.set.mu.Unlock()
	s.set.liftCap(s)
	s.set.remove(s)
}
