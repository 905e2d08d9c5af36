//go:build unix

package loadgen

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

func plain(keys int) Workload { return Workload{Form: Forms()[0], Keys: keys, Distribution: Uniform} }

// newStepped returns a generator whose clock advances by a microsecond whenever it is read.
func newStepped(t *testing.T, address string, w Workload) (*Generator, *atomic.Int64) {
	t.Helper()
	g, err := New(address, w)
	if err != nil {
		t.Fatal(err)
	}
	now := new(atomic.Int64)
	g.clock = func() time.Duration {
		runtime.Gosched()
		return time.Duration(now.Add(int64(time.Microsecond)))
	}
	return g, now
}

func TestFillMakesOneCallOnEachKey(t *testing.T) {
	var m mock
	w := plain(5000)
	w.Distribution, w.Refused, w.Namespace = Hot, 0.5, 12
	g, _ := newStepped(t, m.start(t), w)
	r, err := g.Fill(t.Context())
	if err != nil || r.Calls != 5000 || r.Refused != 0 {
		t.Fatalf("%+v, %v", r, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.calls) != 5000 || m.calls["key:001200000000"] != 1 || m.calls["key:001200004999"] != 1 {
		t.Errorf("calls on %d keys", len(m.calls))
	}
}

// The hot key runs out of tokens, and the totals are right over several runs and connections.
func TestClosedLoopCountsRefusals(t *testing.T) {
	var m mock
	w := plain(10)
	w.Distribution = Hot
	g, _ := newStepped(t, m.start(t), w)
	for _, refused := range []int64{0, 2000, 6000} {
		r, err := g.Closed(t.Context(), 3, 2000, 0)
		if err != nil || r.Calls != 6000 || r.Refused != refused {
			t.Fatalf("%d calls, %d refused, %v; want %d refused", r.Calls, r.Refused, err, refused)
		}
	}
}

// A pipeline that is larger than the socket's buffers is written in parts.
func TestDeepPipeline(t *testing.T) {
	var m mock
	w := plain(1000)
	w.Refused = 0.25
	g, _ := newStepped(t, m.start(t), w)
	const depth = 100_000
	r, err := g.Closed(t.Context(), 1, depth, 0)
	if err != nil || r.Calls != depth || math.Abs(float64(r.Refused)/depth-0.25) > 0.01 {
		t.Errorf("%d calls, %d refused, %v", r.Calls, r.Refused, err)
	}
}

// The server stalls for the first half of the run. Only a few batches can be sent meanwhile, but half
// of all calls have waited, and the run is not shorter of calls.
func TestOpenLoopCountsWaiting(t *testing.T) {
	const length, rate = 40 * time.Millisecond, 200_000
	var m mock
	address := m.start(t)
	g, now := newStepped(t, address, plain(1000))
	m.mu.Lock()
	m.tamper = func(int, *gcra.Decision) {
		for now.Load() < int64(length/2) {
			runtime.Gosched()
		}
	}
	m.mu.Unlock()
	r, err := g.Open(t.Context(), 2, rate, length)
	if err != nil {
		t.Fatal(err)
	}
	if want := rate * length.Seconds(); math.Abs(float64(r.Calls)/want-1) > 0.05 {
		t.Errorf("%d calls, want about %.0f", r.Calls, want)
	}
	if p75, p99 := r.Latency(75), r.Latency(99); p75 < length/5 || p99 < length*9/20 {
		t.Errorf("p75 %v and p99 %v after a stall of %v", p75, p99, length/2)
	}
}

// While nothing is answered, a connection sends a batch for each maxCollect, up to maxInFlight.
func TestOpenLoopBatches(t *testing.T) {
	for _, test := range []struct {
		rate  float64
		first time.Duration // by when the last batch leaves at the earliest
	}{{100_000, (maxInFlight - 1) * maxCollect}, {50_000_000, 0}} {
		g, _ := newStepped(t, "", plain(10))
		next := g.openSchedule(1, test.rate, time.Second)
		var c conn
		for now := time.Duration(0); now < 20*time.Millisecond; now += time.Microsecond {
			before := len(c.due)
			if next(&c, now); len(c.due) > before {
				c.batches = append(c.batches, len(c.due)-before)
			}
			if n := len(c.due) - before; n > maxBatch || n > 0 && c.due[len(c.due)-1] > now {
				t.Fatalf("rate %.0f: a batch of %d calls at %v", test.rate, n, now)
			}
		}
		if len(c.batches) != maxInFlight || c.sentAt < test.first || c.sentAt > test.first+maxCollect {
			t.Errorf("rate %.0f: batches %v, the last at %v", test.rate, c.batches, c.sentAt)
		}
	}
}

func TestWrongDecisionsAreNoticed(t *testing.T) {
	for name, tamper := range map[string]func(*gcra.Decision){
		"forgotten":       func(d *gcra.Decision) { d.TAT = 0 },
		"charged twice":   func(d *gcra.Decision) { d.TAT += int64(time.Hour) },
		"refused":         func(d *gcra.Decision) { d.Limited = true },
		"other limit":     func(d *gcra.Decision) { d.Limit++ },
		"other remaining": func(d *gcra.Decision) { d.Remaining-- },
		"needless wait":   func(d *gcra.Decision) { d.RetryAfter = 1 },
	} {
		m := mock{tamper: func(n int, d *gcra.Decision) {
			if n == 50 {
				tamper(d)
			}
		}}
		g, _ := newStepped(t, m.start(t), plain(5))
		if _, err := g.Closed(t.Context(), 2, 100, 0); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestBrokenServers(t *testing.T) {
	const reply = "*5\r\n:0\r\n:10000\r\n:9999\r\n:-1\r\n:3600\r\n"
	for _, test := range []struct{ sends, want string }{
		{"-NOAUTH Authentication required.\r\n", "NOAUTH"},
		{"+OK\r\n", "+OK"},
		{reply + reply, "without a call"},
		{reply[:20], "no reply for"},
	} {
		g, now := newStepped(t, listen(t, func(c net.Conn) {
			c.Read(make([]byte, 1))
			io.WriteString(c, test.sends)
			io.Copy(io.Discard, c)
		}), plain(1))
		if test.want == "no reply for" {
			g.clock = func() time.Duration { return time.Duration(now.Add(int64(time.Second))) }
		}
		if _, err := g.Closed(t.Context(), 1, 1, 0); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%q: error %v, want %s", test.sends, err, test.want)
		}
	}
	g, _ := newStepped(t, listen(t, func(net.Conn) {}), plain(1))
	if _, err := g.Fill(t.Context()); err == nil {
		t.Error("no error from a server that closes the connection")
	}
}

func TestCancel(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	m := mock{tamper: func(int, *gcra.Decision) { cancel() }}
	g, _ := newStepped(t, m.start(t), plain(10))
	if _, err := g.Closed(ctx, 1, 1, time.Hour); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
}

// A generator that sleeps leaves no call unanswered.
func TestOpenLoopThatSleeps(t *testing.T) {
	var m mock
	g, err := New(m.start(t), plain(1000))
	if err != nil {
		t.Fatal(err)
	}
	g.Sleeps = true
	r, err := g.Open(t.Context(), 3, 10_000, 30*time.Millisecond)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil || r.Calls < 100 || r.Calls != int64(m.total) {
		t.Errorf("%d replies to %d calls, %v", r.Calls, m.total, err)
	}
}

// The second step's replies are right only if the first step is complete before it begins.
func TestTake(t *testing.T) {
	var m mock
	address := m.start(t)
	words := strings.Fields("CL.THROTTLE " + KeyNumber + ":" + LastDigit + " 4 1 3600 1")
	remaining := func(n string, keys ...uint32) Step { return Step{words, "*5\r\n:0\r\n:5\r\n:" + n + "\r\n", keys} }
	err := Take(t.Context(), address, 3, 2, nil, remaining("4", 1, 2, 3, 4, 56), remaining("9"), remaining("3", 56, 4, 3, 2, 1))
	m.mu.Lock()
	if err != nil || m.total != 10 || m.calls["000000000056:6"] != 2 {
		t.Errorf("calls %v, error %v", m.calls, err)
	}
	m.mu.Unlock()
	if err := Take(t.Context(), address, 1, 1, nil, remaining("4", 1)); err == nil || !strings.Contains(err.Error(), "wrong reply to CL.THROTTLE") {
		t.Errorf("error %v for a wrong reply", err)
	}
}

func TestRepliesToSteps(t *testing.T) {
	for _, reply := range []string{"+OK\r\n", ":1\r\n", "*2\r\n:0\r\n*2\r\n$2\r\nab\r\n:-1\r\n"} {
		c := checker{form: Forms()[0], beginning: reply[:4]}
		for arrived := range len(reply) {
			if n, err := c.next([]byte(reply[:arrived])); n != 0 || err != nil {
				t.Errorf("%q: length %d, %v", reply[:arrived], n, err)
			}
		}
		if n, err := c.next([]byte(reply + reply)); n != len(reply) || err != nil {
			t.Errorf("%q: length %d, %v", reply, n, err)
		}
		if _, err := c.next([]byte("-E")); err == nil {
			t.Errorf("an error passed for %q", reply)
		}
	}
}
