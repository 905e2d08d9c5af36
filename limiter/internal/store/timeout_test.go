package store

import (
	"io"
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// queuedCall returns a call that stays queued behind so many batches until write is called, as in a process
// that has no CPU for its timer.
func queuedCall(t *testing.T, batches int) (call *Call, write func()) {
	n, _ := nodeOverPipe(t)
	c := n.conn.Load()
	c.batches = batches
	call = start(t, n)
	c.collectTimer.Stop()
	return call, func() {
		c.mu.Lock()
		c.collected = true
		c.writeAndUnlock()
	}
}

func TestTimeoutCountsFromSending(t *testing.T) {
	for name, test := range map[string]struct {
		sentAfter time.Duration
		batches   int
		want      time.Duration
	}{
		"at once":               {0, 1, testTimeout},
		"late":                  {50500 * time.Microsecond, 1, 50500*time.Microsecond + testTimeout - testTimeout/maxBatches},
		"never":                 {time.Minute, 1, testTimeout + maxExtension},
		"behind a silent store": {time.Minute, maxBatches, testTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			call, write := queuedCall(t, test.batches)
			defer time.AfterFunc(test.sentAfter, write).Stop()
			start := time.Now()
			err := call.await(t.Context(), start.Add(testTimeout), start.Add(testTimeout+maxExtension))
			if took := time.Since(start); err != errNoReply || took != test.want {
				t.Errorf("sent %s: got %v after %v, want a timeout after %v", name, err, took, test.want)
			}
		})
	}
}

func TestCallsOfABurstLookLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		call, write := queuedCall(t, 1)
		call.conn.pending = 10_000
		defer time.AfterFunc(2*testTimeout, write).Stop()
		start := time.Now()
		err := call.await(t.Context(), start.Add(testTimeout), start.Add(testTimeout+maxExtension))
		if took, want := time.Since(start), testTimeout+200*time.Millisecond; err != errNoReply || took != want {
			t.Errorf("got %v after %v, want a timeout after %v", err, took, want)
		}
	})
}

func TestCallThatStartsAfterItsDeadlineGetsAChance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, server := nodeOverPipe(t)
		time.AfterFunc(recheckInterval/2, func() { io.WriteString(server, ":1\r\n") })
		if _, err := start(t, n, "GET").Wait(t.Context(), time.Now().Add(-testTimeout)); err != nil {
			t.Error(err)
		}
	})
}

// loopback returns the ends of a connection of the system.
func loopback(t *testing.T) (client, server net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if client, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if server, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return client, server
}

func TestUnreadReplyIsNoTimeout(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("only Unix systems tell whether a socket has bytes to read")
	}
	for _, hasSlowReader := range []bool{false, true} {
		for _, replied := range []bool{false, true} {
			client, server := loopback(t)
			n := nodeOver(t, client)
			call, c := start(t, n), n.conn.Load()
			if replied {
				server.Write([]byte(":1\r\n"))
				for !c.hasUnread() {
					time.Sleep(time.Millisecond)
				}
			}
			if hasSlowReader {
				setReading(n, true)
				time.AfterFunc(10*testTimeout, func() {
					c.mu.Lock()
					defer c.mu.Unlock()
					c.pollLocked()
				})
			}
			if err := call.await(t.Context(), time.Now(), time.Now().Add(time.Hour)); (err == nil) != replied {
				t.Errorf("replied %t, slow reader %t: got %v", replied, hasSlowReader, err)
			}
		}
	}
}
