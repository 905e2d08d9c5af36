package store

import (
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/rueidis"
)

const testTimeout = 5 * time.Millisecond

// queuedCall returns a call in the queue of a node that has no senders.
func queuedCall(t *testing.T) (*Call, *node) {
	client := &Client{options: Options{Timeout: testTimeout, LeastTimeout: testTimeout, MaxPending: 1}}
	n := &node{client: client, errTimeout: errNoReply, wake: make(chan struct{}, 1), conn: struct{ rueidis.Client }{}}
	call := client.NewCall()
	call.Admission = Always
	if call.startAt(n); call.refusal != nil {
		t.Fatal(call.refusal)
	}
	return call, n
}

func TestTimeoutCountsFromSending(t *testing.T) {
	for name, test := range map[string]struct {
		sentAfter time.Duration
		inFlight  int
		want      time.Duration
	}{
		"at once":               {0, 0, testTimeout},
		"late":                  {50500 * time.Microsecond, 0, 50500*time.Microsecond + testTimeout - testTimeout/senders},
		"never":                 {time.Minute, 0, testTimeout + maxExtension},
		"behind a silent store": {time.Minute, senders, testTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			call, n := queuedCall(t)
			n.inFlight = test.inFlight
			defer time.AfterFunc(test.sentAfter, func() { n.collect(new(batch)) }).Stop()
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
		call, n := queuedCall(t)
		n.pending = 10_000
		defer time.AfterFunc(2*testTimeout, func() { n.collect(new(batch)) }).Stop()
		start := time.Now()
		err := call.await(t.Context(), start.Add(testTimeout), start.Add(testTimeout+maxExtension))
		if took, want := time.Since(start), testTimeout+200*time.Millisecond; err != errNoReply || took != want {
			t.Errorf("got %v after %v, want a timeout after %v", err, took, want)
		}
	})
}

func TestUnreadReplyIsNoTimeout(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("only Unix systems tell whether a socket has bytes to read")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	for _, replied := range []bool{false, true} {
		call, n := queuedCall(t)
		defer n.sockets.add(conn, "").Close()
		var b batch
		n.collect(&b)
		if replied {
			server.Write([]byte(":1\r\n"))
			for !n.sockets.hasUnread() {
				time.Sleep(time.Millisecond)
			}
			time.AfterFunc(10*testTimeout, b.finish)
		}
		if err := call.await(t.Context(), time.Now(), time.Now().Add(time.Hour)); (err == nil) != replied {
			t.Errorf("replied %t: got %v", replied, err)
		}
	}
}
