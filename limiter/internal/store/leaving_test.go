package store

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter/internal/testpipe"
)

// TestCallersLeaveAtAnyPoint cancels and times out callers before, during and after the write of their command,
// and at any byte of their reply. The server splits and delays its replies, and stops reading so that the socket
// fills. Each caller must leave on time and get no other's reply, and the connection must go on working.
func TestCallersLeaveAtAnyPoint(t *testing.T) {
	seed := testenv.Seed()
	for _, transport := range []string{"socket", "TLS", "blocking socket", "TLS on a blocking socket"} {
		for _, callers := range []int{1, 3, 40} {
			t.Run(fmt.Sprintf("%s/%d", transport, callers), func(t *testing.T) {
				t.Logf("seed %d", seed)
				synctest.Test(t, func(t *testing.T) {
					s := openErraticStore(t, transport, seed)
					var all sync.WaitGroup
					for caller := range callers {
						random := rand.New(rand.NewPCG(seed, uint64(caller)))
						all.Go(func() {
							for range testenv.Size(600, 20_000) / callers {
								s.call(random)
								time.Sleep(randomPause(random))
							}
						})
					}
					all.Wait()
					s.checkEnd()
				})
			})
		}
	}
}

// An erraticStore is a Client and its server, which answers "ECHO id padding" with the id.
type erraticStore struct {
	t      *testing.T
	client *Client

	mu       sync.Mutex
	dials    int
	calls    []*echo // by id
	outcomes map[string]int
}

// An echo is what the test knows of one call.
type echo struct {
	cancel       func() // the server calls it before it writes byte cancelAtByte of the reply
	cancelAtByte int

	cancelledAt time.Time
	answeredAt  time.Time
	runs        int
	wantRuns    int
}

func openErraticStore(t *testing.T, transport string, seed uint64) *erraticStore {
	s := &erraticStore{t: t, outcomes: map[string]int{}}
	options := testOptions()
	var secure *tls.Config
	if strings.Contains(transport, "TLS") {
		options.TLSConfig, secure = tlsConfigs(t)
	}
	options.Dial = func(string) (net.Conn, error) {
		s.locked(func() { s.dials++ })
		client, end := testpipe.New(256)
		var server net.Conn = &splitter{end, rand.New(rand.NewPCG(seed, 1<<32))}
		if secure != nil {
			server = tls.Server(server, secure)
		}
		random := rand.New(rand.NewPCG(seed, 1<<33))
		go serve(server, func(args []string) { s.answer(server, random, args) })
		if strings.Contains(transport, "blocking") {
			return struct{ net.Conn }{client}, nil
		}
		return client, nil
	}
	s.client = Open(options)
	t.Cleanup(func() {
		s.client.Close()
		time.Sleep(time.Minute) // a bubble's goroutines must have ended
	})
	s.dials = 0
	return s
}

func (s *erraticStore) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// randomPause is mostly none, and now and then longer than a call's timeout.
func randomPause(random *rand.Rand) time.Duration {
	switch n := random.IntN(100); {
	case n < 60:
		return 0
	case n < 99:
		return time.Duration(random.Int64N(int64(testTimeout / 10)))
	}
	return time.Duration(random.Int64N(int64(6 * testTimeout)))
}

// A splitter writes in pieces with pauses, which cuts the records of TLS too.
type splitter struct {
	net.Conn
	random *rand.Rand
}

func (s *splitter) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		time.Sleep(randomPause(s.random))
		n, err := s.Conn.Write(rest[:min(1+s.random.IntN(2*len(rest)), len(rest))])
		if rest = rest[n:]; err != nil {
			return len(b) - len(rest), err
		}
	}
	return len(b), nil
}

func (s *erraticStore) answer(server io.Writer, random *rand.Rand, args []string) {
	switch args[0] {
	case "HELLO":
		io.WriteString(server, helloReply)
		return
	case "PING":
		io.WriteString(server, "+PONG\r\n")
		return
	}
	id, _ := strconv.Atoi(args[1])
	var e *echo
	s.locked(func() { e = s.calls[id]; e.runs++ })
	reply := fmt.Sprintf("*2\r\n:%d\r\n*2\r\n:-%d\r\n:%d\r\n", id, id, len(args[2]))
	if id%10 == 0 {
		reply = fmt.Sprintf("-ERR call %d.\r\n", id)
	}
	if random.IntN(20) == 0 {
		reply = ">2\r\n$4\r\n:1\r\n\r\n_\r\n" + reply
	}
	cut := e.cancelAtByte % (len(reply) + 1)
	io.WriteString(server, reply[:cut])
	e.cancel()
	io.WriteString(server, reply[cut:])
	s.locked(func() { e.answeredAt = time.Now() })
}

// call makes one call, which leaves at a random point or stays for its reply.
func (s *erraticStore) call(random *rand.Rand) {
	ctx, cancelContext := context.WithCancel(context.Background())
	defer cancelContext()
	e, id := &echo{cancel: func() {}, cancelAtByte: random.IntN(1000), wantRuns: 1}, 0
	cancel := func() {
		s.locked(func() { e.cancelledAt = time.Now() })
		cancelContext()
	}
	padding := []int{0, 0, 20, 1000}[random.IntN(4)]
	timeout := time.Duration(random.Int64N(int64(2 * testTimeout)))
	beforeWait := func() {}
	switch random.IntN(8) {
	case 0:
		cancel()
	case 1:
		beforeWait = cancel
	case 2:
		defer time.AfterFunc(time.Duration(random.Int64N(int64(testTimeout))), cancel).Stop()
	case 3, 4:
		e.cancel = cancel
	case 5:
		beforeWait = func() { time.Sleep(randomPause(random)) }
	case 6:
		timeout = 30 * time.Second
	}
	s.locked(func() { id, s.calls = len(s.calls), append(s.calls, e) })

	call := s.client.NewCall("ECHO", strconv.Itoa(id), strings.Repeat("x", padding))
	defer call.Release()
	call.Admission, call.Keep = Always, random.IntN(4) == 0
	started := time.Now()
	if call.Start(); time.Since(started) != 0 {
		s.t.Errorf("call %d has waited in Start for %v", id, time.Since(started))
	}
	beforeWait()
	waiting := time.Now()
	integers, err := call.Wait(ctx, started.Add(timeout))

	// A command that was written at the last moment, or a reply that has just arrived, moves a deadline a little.
	latest := waiting.Add(timeout + testTimeout)
	s.locked(func() {
		for _, at := range []time.Time{e.cancelledAt, e.answeredAt} {
			if !at.IsZero() && at.Before(latest) {
				latest = at
			}
		}
	})
	if latest.Before(waiting) {
		latest = waiting
	}
	if late := time.Since(latest); late > 0 {
		s.t.Errorf("call %d has left %v late, with %v", id, late, err)
	}

	outcome := "answered"
	if hasLeft := err == context.Canceled || errors.Is(err, errNoReply); hasLeft {
		switch {
		case timeout > time.Second:
			s.t.Errorf("call %d has got no reply: %v", id, err)
			return
		case !call.InFlight():
			s.locked(func() { e.wantRuns = 0 })
			outcome = "dropped"
		case random.IntN(2) == 0:
			outcome = "left"
		default:
			outcome = "answered late"
			integers, err = call.Wait(context.Background(), time.Now().Add(30*time.Second))
		}
	}
	s.locked(func() { s.outcomes[outcome]++ })
	isOwn := err == nil && slices.Equal(integers, []int64{int64(id), int64(-id), int64(padding)})
	if id%10 == 0 {
		isOwn = Replied(err, fmt.Sprintf("ERR call %d.", id))
	}
	if strings.HasPrefix(outcome, "answered") && !isOwn {
		s.t.Errorf("call %d is %s with %d, %v", id, outcome, integers, err)
	}
}

// checkEnd wants each command run as often as its caller was told, and the first connection idle and working.
func (s *erraticStore) checkEnd() {
	c := s.client.masters()[0].conn.Load()
	if reply, err := c.ask(30*time.Second, "PING"); reply.text != "PONG" {
		s.t.Errorf("at the end, PING gets %+v, %v", reply, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, e := range s.calls {
		if e.runs != e.wantRuns {
			s.t.Errorf("call %d has run %d times, want %d", id, e.runs, e.wantRuns)
		}
	}
	if pending := c.progressOf(new(Call)).pending; s.dials != 0 || pending != 0 {
		s.t.Errorf("there were %d further connections, and %d calls are pending", s.dials, pending)
	}
	for _, outcome := range []string{"answered", "answered late", "left", "dropped"} {
		if s.outcomes[outcome] == 0 {
			s.t.Errorf("no call was %s: %v", outcome, s.outcomes)
		}
	}
}
