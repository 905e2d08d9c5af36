package sockmem

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A fixture is a Set with a clock and a budget that the test moves.
type fixture struct {
	*Set
	t                   *testing.T
	listener            net.Listener
	now                 time.Duration
	allowed             int64
	spareFiles, evicted int
}

func newFixture(t *testing.T) *fixture {
	ethernet := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, 1460) })
	}}
	ethernet.SetMultipathTCP(false)
	listener, err := ethernet.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, listener: listener, allowed: 1 << 40, spareFiles: 10}
	f.Set = NewSet(Options{
		Budget:     func(int) int64 { return f.allowed },
		SpareFiles: func() int { return f.spareFiles },
		Uptime:     func() time.Duration { return f.now },
		Evicted:    func(n int, _, _ int64) { f.evicted += n },
	})
	t.Cleanup(func() { listener.Close(); f.Close() })
	return f
}

func (f *fixture) connect() (own *Conn, peer net.Conn) {
	peer, err := net.Dial("tcp", f.listener.Addr().String())
	if err != nil {
		f.t.Fatal(err)
	}
	accepted, err := f.listener.Accept()
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { peer.Close(); accepted.Close() })
	_ = peer.SetDeadline(time.Now().Add(time.Minute))
	isDistant := false // as a handshake can seem on a busy machine
	raw, _ := accepted.(*net.TCPConn).SyscallConn()
	_ = raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		isDistant = err == nil && info.Min_rtt >= distantMicros
	})
	if isDistant {
		return f.connect()
	}
	return f.Wrap(accepted), peer
}

func (f *fixture) tendUntil(what string, holds func() bool) {
	f.t.Helper()
	for began := time.Now(); !holds(); time.Sleep(time.Millisecond) {
		if time.Since(began) > time.Minute {
			f.t.Fatal("waited in vain until", what)
		}
		f.now += longestPause
		f.Tend()
	}
}

func ask[T any](c *Conn, question func(fd int) T) (answer T) {
	_ = c.Socket.raw.Control(func(fd uintptr) { answer = question(int(fd)) })
	return answer
}

// block writes until the socket is full and its peer takes no more.
func (f *fixture) block(c *Conn) (written int64) {
	f.tendUntil("the output is blocked", func() bool {
		n := ask(c, func(fd int) int { n, _ := syscall.Write(fd, make([]byte, 1<<20)); return n })
		written += int64(max(0, n))
		return n < 0 && ask(c, isBlocked)
	})
	return written
}

func (f *fixture) receive(own *Conn, peer net.Conn, bytes int) {
	_, _ = peer.Write(make([]byte, bytes))
	f.tendUntil("the input has arrived", func() bool { return ask(own, unreadBytes) == bytes })
}

func (f *fixture) expectReset(peer net.Conn) {
	f.t.Helper()
	if _, err := io.Copy(io.Discard, peer); !errors.Is(err, syscall.ECONNRESET) {
		f.t.Errorf("the peer got %v instead of a reset", err)
	}
}

func TestEvictionFreesBuffers(t *testing.T) {
	f := newFixture(t)
	deaf, deafPeer := f.connect()
	spared, _ := f.connect()
	small, smallPeer := f.connect()
	spared.Socket.Spare(true)
	f.block(deaf)
	f.block(spared)
	f.receive(small, smallPeer, 100)
	f.allowed = 0
	f.tendUntil("one is evicted", func() bool { return f.evicted > 0 })
	if left := ask(deaf, bufferBytes); f.evicted != 1 || left > smallBytes {
		t.Errorf("%d are evicted, and %d bytes are left", f.evicted, left)
	}
	f.expectReset(deafPeer)
}

func TestLargestGoesFirst(t *testing.T) {
	f := newFixture(t)
	smaller, smallerPeer := f.connect()
	larger, largerPeer := f.connect()
	f.receive(smaller, smallerPeer, 10_000)
	f.receive(larger, largerPeer, 30_000)
	f.allowed = ask(smaller, bufferBytes) + ask(larger, bufferBytes)
	f.tendUntil("the budget is known", func() bool { return f.budget == f.allowed })
	if f.evicted > 0 {
		t.Fatal("evicted within the budget")
	}
	f.allowed--
	f.tendUntil("one is evicted", func() bool { return f.evicted == 1 })
	f.expectReset(largerPeer)
}

func TestOneSampleFindsManySockets(t *testing.T) {
	const sockets, bytes = 10 * sampleSize, 20_000
	f := newFixture(t)
	for range sockets {
		own, peer := f.connect()
		_, _ = peer.Write(make([]byte, bytes))
		for ask(own, unreadBytes) < bytes {
			time.Sleep(time.Millisecond)
		}
	}
	f.allowed, f.now = sockets*bytes/2, time.Second
	f.Tend()
	if f.evicted < sockets/2 || f.evicted == sockets {
		t.Errorf("%d of %d are evicted", f.evicted, sockets)
	}
}

func TestOnlyMuchTrafficIsMeasured(t *testing.T) {
	f := newFixture(t)
	own, peer := f.connect()
	_, _ = peer.Write(make([]byte, 100))
	_, _ = own.Read(make([]byte, 1))
	own.Socket.Moved(measureEveryBytes - 2)
	early := f.Bytes()
	own.Socket.Moved(1)
	if early != 0 || f.Bytes() == 0 {
		t.Errorf("%d bytes are known before the last byte, and %d after it", early, f.Bytes())
	}
}

func TestClosedSocketDeliversItsOutput(t *testing.T) {
	f := newFixture(t)
	own, peer := f.connect()
	written := f.block(own)
	own.Close()
	if f.Bytes() == 0 {
		t.Error("the output no longer counts")
	}
	if _, err := io.CopyN(io.Discard, peer, written); err != nil {
		t.Fatal(err)
	}
	f.tendUntil("the socket is gone", func() bool { return len(f.all) == 0 })
	if _, err := peer.Read(make([]byte, 1)); err != io.EOF || f.Bytes() != 0 {
		t.Errorf("the peer got %v, and %d bytes count", err, f.Bytes())
	}
}

func TestClosedSocketIsReset(t *testing.T) {
	for name, change := range map[string]func(*fixture){
		"memory":      func(f *fixture) { f.allowed = 0 },
		"descriptors": func(f *fixture) { f.spareFiles = 0 },
		"time":        func(f *fixture) { f.now += drainTimeout },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			own, peer := f.connect()
			f.block(own)
			own.Close()
			began := f.now
			change(f)
			f.tendUntil("the socket is gone", func() bool { return len(f.all) == 0 })
			if name != "time" && f.now-began >= drainTimeout {
				t.Error("it has only timed out")
			}
			f.expectReset(peer)
		})
	}
}

func TestClosedConnectionsLeave(t *testing.T) {
	f := newFixture(t)
	for range 20 {
		own, _ := f.connect()
		own.Conn.Close()
	}
	if len(f.all) != 1 || len(f.byConn) != 1 {
		t.Errorf("%d sockets are left", len(f.all))
	}
}

func TestReceiveBuffersAreCappedAmongManySockets(t *testing.T) {
	option := func(c *Conn, name int) int {
		return ask(c, func(fd int) int { n, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, name); return n })
	}
	f := newFixture(t)
	f.allowed = leastUncapped * usualReceiveBytes
	first, _ := f.connect()
	if ask(first, func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK, 0) }) != nil {
		t.Skip("needs Linux 5.14")
	}
	usual := option(first, unix.SO_RCVBUF)
	expect := func(what string, c *Conn, capped bool) {
		t.Helper()
		if size, lock := option(c, unix.SO_RCVBUF), option(c, unix.SO_BUF_LOCK); (size < usual) != capped || (lock != 0) != capped {
			t.Errorf("%s: a buffer of %d bytes, with lock %d", what, size, lock)
		}
	}
	for range leastUncapped - 1 {
		c, _ := f.connect()
		expect("within the budget", c, false)
	}
	late, _ := f.connect()
	late.Socket.Received(bulkBytes)
	expect("beyond the budget", late, true)
	f.tendUntil("quiet ones are capped", func() bool {
		first.Socket.Received(bulkBytes)
		return len(f.uncapped) == leastUncapped/2
	})
	expect("a busy one", first, false)
	late.Socket.Received(bulkBytes - 1)
	expect("after a small read", late, true)
	late.Socket.Received(bulkBytes)
	expect("after a large read", late, false)
	replica, _ := f.connect()
	replica.Socket.Spare(true)
	expect("a spared one", replica, false)
	node, _ := f.connect()
	node.Socket.Forget()
	expect("a forgotten one", node, false)
}

func TestCapFor(t *testing.T) {
	for _, row := range []struct {
		segment, micros      uint32
		buffer, wanted, want int
	}{
		{1460, distantMicros - 1, mostRestoredBytes, 16_000, 16_000},
		{1460, distantMicros, usualReceiveBytes, 16_000, 0},
		{1460, 100, mostRestoredBytes + 1, 16_000, 0},
		{8960, 100, usualReceiveBytes, 16_000, leastSegments * 8960},
		{65483, 100, usualReceiveBytes, 16_000, 0},
	} {
		if got := capFor(&unix.TCPInfo{Advmss: row.segment, Min_rtt: row.micros}, row.buffer, row.wanted); got != row.want {
			t.Errorf("%+v: %d", row, got)
		}
	}
}
