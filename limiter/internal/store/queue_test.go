package store

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/testpipe"
)

func TestDefaultBoundAppliesOnlyToAFailingMaster(t *testing.T) {
	for name, test := range map[string]struct {
		maxPending  int
		silence     time.Duration
		breakerOpen bool
		reply       string
		full        bool
	}{
		"busy":     {0, stalledAfter - 1, false, "", false},
		"stalled":  {0, stalledAfter, false, "", true},
		"not read": {0, stalledAfter, false, ":1\r\n", false},
		"failing":  {0, 0, true, "", true},
		"set":      {defaultMaxPending, 0, false, "", true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, server := nodeOverPipe(t)
			n.client.options.MaxPending = test.maxPending
			n.breaker.open.Store(test.breakerOpen)
			start(t, n)
			io.WriteString(server, test.reply)
			time.Sleep(test.silence)
			n.conn.Load().pending = defaultMaxPending - 1
			if err := n.enqueue(n.client.NewCall()); err != nil {
				t.Errorf("%s: the last call within the bound got %v", name, err)
			}
			if err := n.enqueue(n.client.NewCall()); errors.Is(err, errQueueFull) != test.full {
				t.Errorf("%s: the call past the bound got %v", name, err)
			}
		})
	}
}

// commandsAt returns the number of commands that have reached the server since it was last called.
func commandsAt(server *testpipe.End) int {
	synctest.Wait()
	b := make([]byte, 1<<20)
	n, _ := server.TryRead(b)
	return strings.Count(string(b[:n]), "*")
}

func TestCallsBehindAnotherShareAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, server := nodeOverPipe(t)
		want := func(commands int, when string) {
			t.Helper()
			if got := commandsAt(server); got != commands {
				t.Errorf("%s, %d commands were written, want %d", when, got, commands)
			}
		}
		startMany := func(calls int) {
			for range calls {
				start(t, n, "GET")
			}
		}
		first := start(t, n, "GET")
		startMany(10)
		want(1, "at first")
		io.WriteString(server, ":1\r\n")
		first.Wait(t.Context(), time.Now().Add(time.Second))
		want(10, "after the reply")
		startMany(5)
		want(0, "behind a batch")
		time.Sleep(testTimeout / maxBatches)
		want(5, "after the time for collecting")
		startMany(maxBatch + 1)
		want(maxBatch, "with a full batch")
	})
}

func TestClosedConnectionTellsWhatMayHaveRun(t *testing.T) {
	for name, test := range map[string]struct {
		before, after string // the server's last words, before or after the command
		unwritten     bool
	}{
		"closed while idle":       {before: "-", unwritten: true},
		"a proxy's last words":    {before: "-ERR idle\r\n", unwritten: true},
		"notice while idle":       {before: closingNotice, unwritten: true},
		"notice":                  {after: closingNotice, unwritten: true},
		"crash":                   {after: "*2\r\n:1\r\n"},
		"crash within the notice": {after: closingNotice[:6]},
		"notice as a text":        {after: "*2\r\n$14\r\n" + closingNotice},
		"garbage":                 {after: "HTTP/1.1 400\r\n"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, server := nodeOverPipe(t)
			if test.before != "" {
				io.WriteString(server, strings.TrimSuffix(test.before, "-"))
				server.Close()
			}
			call := start(t, n, "CL.PDEBIT")
			io.WriteString(server, test.after)
			server.Close()
			if !call.conn.wait(t.Context(), call, time.Now().Add(time.Second)) || call.err == nil || call.unwritten != test.unwritten {
				t.Errorf("%s: got %v, and unwritten is %t", name, call.err, call.unwritten)
			}
		})
	}
}

func TestNoticeIsReadAfterAFailedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, server := nodeOverPipe(t)
		answered := start(t, n, "CL.PDEBIT")
		setReading(n, true) // by a goroutine that has no CPU
		io.WriteString(server, ":1\r\n"+closingNotice)
		server.Close()
		refused := start(t, n, "CL.PDEBIT")
		time.Sleep(testTimeout)
		setReading(n, false)
		n.conn.Load().poll()
		if answered.err != nil || refused.writtenAt.IsZero() || !refused.unwritten {
			t.Errorf("the first call got %v, and the second %+v", answered.err, refused)
		}
	})
}

func TestCallsThatWaitedForTheConnection(t *testing.T) {
	for _, haveLeft := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n, _ := nodeOverPipe(t)
			c, want := n.client.newConn(n.peer), maxBatch+1
			defer c.close()
			n.conn.Store(c)
			for range want {
				if call := start(t, n, "GET"); haveLeft {
					c.abandon(call)
					want = 0
				}
			}
			time.Sleep(time.Second)
			client, server := testpipe.New(1 << 20)
			s := newSocket(client)
			c.begin(s, s)
			if got := commandsAt(server); got != want || n.isSilent() == haveLeft {
				t.Errorf("have left %t: %d commands were written, want %d; silent is %t", haveLeft, got, want, n.isSilent())
			}
		})
	}
}
