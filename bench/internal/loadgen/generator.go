package loadgen

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// The batching of package limiter, with its default timeout of 5 ms.
const (
	maxBatch    = 512 // calls
	maxInFlight = 16  // batches on a connection
	maxCollect  = 5 * time.Millisecond / maxInFlight
)

// maxSleep is how long a generator that sleeps may take to notice the end of a run.
const maxSleep = 10 * time.Millisecond

// replyTimeout is how long a server may send nothing while it owes replies.
const replyTimeout = 30 * time.Second

// A Generator makes the calls of one workload on one server. It remembers what it has taken from
// each key, so use the same one for all runs on the server, within an hour. After an error it is of
// no more use.
type Generator struct {
	Access Access
	// Sleeps makes an open loop sleep while it has nothing to do, so that a process of lower priority
	// can use its core. The time that it takes to wake up counts as latency.
	Sleeps bool
	// Connected, if set, is called in each run when all connections are ready, before the first call.
	Connected func()

	address string
	calls   *source
	replies checker
	clock   func() time.Duration

	transaction int    // as in Shape
	queued      []byte // what a transaction answers before its first result
}

// New returns a generator for the server at a TCP address.
func New(address string, w Workload) (*Generator, error) {
	if err := w.Validate(); err != nil {
		return nil, err
	}
	return newGenerator(address, newSource(w), w.Form), nil
}

func newGenerator(address string, calls *source, f Form) *Generator {
	began := time.Now()
	return &Generator{address: address, calls: calls, replies: checker{form: f},
		clock: func() time.Duration { return time.Since(began) }}
}

// A Result is what a run has measured.
type Result struct {
	Calls, Refused int64
	Elapsed        time.Duration // until the last reply
	latencies      *hdrhistogram.Histogram
}

// Rate returns the calls per second.
func (r Result) Rate() float64 { return float64(r.Calls) / r.Elapsed.Seconds() }

// Latency returns the latency at a percentile, 0 to 100, to three digits.
func (r Result) Latency(percentile float64) time.Duration {
	return time.Duration(r.latencies.ValueAtPercentile(percentile))
}

// Fill makes one call on each key.
func (g *Generator) Fill(ctx context.Context) (Result, error) {
	const connections, depth = 8, 256
	g.calls.unfilled = g.calls.keys
	return g.run(ctx, connections, false, func(c *conn, now time.Duration) (more bool) {
		if len(c.batches) == 0 {
			c.addDue(now, min(depth, int(g.calls.unfilled)))
		}
		return g.calls.unfilled > 0
	})
}

// Closed runs a closed loop with pipelines of depth calls. Each connection sends at least one.
func (g *Generator) Closed(ctx context.Context, connections, depth int, length time.Duration) (Result, error) {
	return g.run(ctx, connections, false, func(c *conn, now time.Duration) (more bool) {
		if len(c.batches) == 0 && (now < length || !c.started) {
			c.addDue(now, depth)
		}
		c.started = true
		return now < length
	})
}

// Open runs an open loop at rate calls per second, over all connections. It returns when all calls
// that became due within length are answered, which takes longer if the server is overloaded.
func (g *Generator) Open(ctx context.Context, connections int, rate float64, length time.Duration) (Result, error) {
	return g.run(ctx, connections, g.Sleeps, g.openSchedule(connections, rate, length))
}

// openSchedule sends what is due if nothing is in flight, if it has waited for maxCollect, or if it is
// likely to fill a batch.
func (g *Generator) openSchedule(connections int, rate float64, length time.Duration) schedule {
	meanGap := float64(connections) / rate * float64(time.Second)
	gap := func() time.Duration {
		return time.Duration(min(g.calls.random.ExpFloat64()*meanGap, float64(length)) + 0.5)
	}
	return func(c *conn, now time.Duration) (more bool) {
		if !c.started {
			c.started, c.nextDue = true, gap()
		}
		collected, full := now-max(c.nextDue, c.sentAt) >= maxCollect, float64(now-c.nextDue) >= maxBatch*meanGap
		if len(c.batches) == 0 || len(c.batches) < maxInFlight && (collected || full) {
			for n := 0; n < maxBatch && c.nextDue <= now && c.nextDue < length; n++ {
				c.addDue(c.nextDue, 1)
				c.nextDue += gap()
				c.sentAt = now
			}
		}
		return c.nextDue < length
	}
}

// A schedule adds the calls that a connection is to send now, and reports whether it may add more
// later. Time counts from the beginning of the run.
type schedule func(c *conn, now time.Duration) (more bool)

// run connects, and sends calls on schedule until all are answered.
func (g *Generator) run(ctx context.Context, connections int, sleeps bool, next schedule) (Result, error) {
	var conns []*conn
	var sockets poller
	for range connections {
		nc, err := new(net.Dialer).DialContext(ctx, "tcp", g.address)
		if err != nil {
			return Result{}, err
		}
		defer nc.Close()
		c, err := g.Access.open(ctx, nc)
		if err != nil {
			return Result{}, err
		}
		conns = append(conns, c)
		sockets.add(c.fd)
	}
	if g.Connected != nil {
		g.Connected()
	}
	r := run{Generator: g, buffers: new(buffers)}
	r.latencies = hdrhistogram.New(1, int64(time.Hour), 3)
	refused := g.replies.refused
	r.began = g.clock()
	for active := true; active; {
		if err := errors.Join(ctx.Err(), sockets.poll()); err != nil {
			return Result{}, err
		}
		active = false
		for i, c := range conns {
			more, err := r.serve(c, sockets.ready(i), next)
			if err != nil {
				return Result{}, err
			}
			active, c.finished = active || more, !more
		}
		if sleeps && active {
			if err := r.sleep(conns, sockets); err != nil {
				return Result{}, err
			}
		}
	}
	r.Refused = g.replies.refused - refused
	return r.Result, g.checkTotals()
}

// A run is the state of Generator.run.
type run struct {
	*Generator
	Result
	began   time.Duration
	buffers *buffers
}

// sleep returns when a reply has arrived or a call is to be sent.
func (r *run) sleep(conns []*conn, sockets poller) error {
	now, idle := r.clock()-r.began, maxSleep
	for _, c := range conns {
		if !c.finished {
			idle = min(idle, c.idleFor(now))
		}
	}
	if idle <= 0 {
		return nil
	}
	return sockets.wait(idle)
}

// serve reads a connection's replies and sends its calls. It reports whether there is more to do.
func (r *run) serve(c *conn, readable bool, next schedule) (more bool, err error) {
	if readable {
		if err := r.receive(c); err != nil {
			return false, err
		}
	}
	now, before := r.clock()-r.began, len(c.due)
	if len(c.batches) == 0 || readable {
		c.heardAt = now
	} else if now-c.heardAt > replyTimeout {
		return false, fmt.Errorf("no reply for %v", replyTimeout)
	}
	more = next(c, now)
	if n := len(c.due) - before; n > 0 {
		c.out = r.appendCalls(c.out, n)
		c.batches = append(c.batches, n)
	}
	return more || len(c.batches) > 0, c.flush()
}

func (r *run) receive(c *conn) error {
	in, err := c.read(r.buffers)
	if err != nil {
		return err
	}
	now := r.clock() - r.began
	for {
		n, err := r.nextReply(in, c.answered)
		if n == 0 {
			c.in = append(c.in[:0], in...)
			return err
		}
		in = in[n:]
		due, err := c.answer()
		if err != nil {
			return err
		}
		if err := r.latencies.RecordValue(int64(now - due)); err != nil {
			return err
		}
		r.Calls++
		r.Elapsed = now
	}
}

// checkTotals compares all replies so far with what the calls should have got.
func (g *Generator) checkTotals() error {
	seen, expected := g.replies.seen, g.calls.expected
	switch {
	case g.replies.form.LongLived && seen != expected:
		return fmt.Errorf("%d calls were allowed and left %d in all, but %d should have been and left %d: "+
			"the server decided wrongly, lost keys or had some of them before",
			seen.allowed, seen.remaining, expected.allowed, expected.remaining)
	case seen.allowed > expected.allowed:
		return fmt.Errorf("%d calls were allowed, but only %d were within their limit", seen.allowed, expected.allowed)
	}
	return nil
}
