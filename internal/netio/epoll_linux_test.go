package netio

import (
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestAcceptingRests: without descriptors accepting rests, and goes on where there are some again, even if the loop would wait for longer.
func TestAcceptingRests(t *testing.T) {
	l := newLoop(t, Epoll)
	l.dial()
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	none := limit
	none.Cur = 0
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &none); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		l.wait(IdleAfter)
	}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := <-l.rested; err != syscall.EMFILE || len(l.taken) > 0 {
		t.Errorf("%v, and %d were accepted", err, len(l.taken))
	}
	l.poller.Wait(nil, time.Hour, true) // must return when the pause ends
	l.take().Close()
}

// TestClosedDescriptorsAreUnwatched: a closed connection or listener causes no events, even while a
// copy of its descriptor is open, as in a child process between fork and exec.
func TestClosedDescriptorsAreUnwatched(t *testing.T) {
	l := newLoop(t, Epoll)
	p, c := l.poller.(*epoll), l.connect()
	for _, fd := range []int{c.transport.(*socket).fd, p.listeners[0].fd} {
		duplicate, err := unix.Dup(fd)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(duplicate)
	}
	l.wait(0) // takes the wake-up that accepting has caused
	p.Remove(c.transport)
	c.transport.Close()
	c.closed = true
	p.StopAccepting()
	c.Conn.Close()
	l.dial()
	if n := p.poll(IdleAfter, true); n != 0 {
		t.Errorf("%d events on closed descriptors", n)
	}
}

// TestIdleWaitOutlastsSignals: signals neither end an idle wait early nor restart its timeout.
func TestIdleWaitOutlastsSignals(t *testing.T) {
	l := newLoop(t, Epoll)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	thread := unix.Gettid()
	var done atomic.Bool
	var sender sync.WaitGroup
	sender.Go(func() {
		for ; !done.Load(); time.Sleep(100 * time.Microsecond) {
			if err := unix.Tgkill(unix.Getpid(), thread, unix.SIGURG); err != nil {
				t.Error(err)
				return
			}
		}
	})
	const timeout = 50 * time.Millisecond
	began := time.Now()
	l.poller.Wait(nil, timeout, true)
	if took := time.Since(began); took < timeout {
		t.Errorf("a wait of %v ended after %v", timeout, took)
	}
	done.Store(true)
	sender.Wait()
}
