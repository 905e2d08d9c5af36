package loadgen

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"
)

// Traffic is what a client sends for one call: round trips, each of one or more commands. KeyNumber in a
// word stands for the caller. Any reply but an error is accepted.
type Traffic [][][]string

// A Replay sends traffic in a closed loop. A pipeline has the same round trip for each of Depth callers.
type Replay struct {
	Address            string
	Traffic            Traffic
	Keys               int
	Connections, Depth int
	Connected          func() // if set, it is called before the first call
}

// Fill makes a call for each caller.
func (r Replay) Fill(ctx context.Context) error {
	n := 0
	_, err := r.run(ctx, func() uint32 { n++; return uint32(n % r.Keys) }, func(time.Duration) bool { return n < r.Keys })
	return err
}

// Run makes calls for random callers. Each connection sends at least one pipeline.
func (r Replay) Run(ctx context.Context, length time.Duration) (Result, error) {
	return r.run(ctx, func() uint32 { return rand.Uint32N(uint32(r.Keys)) }, func(now time.Duration) bool { return now < length })
}

// A replaying is a connection of a Replay.
type replaying struct {
	*conn
	callers []uint32 // of the calls under way
	trip    int      // the next one
	owed    int      // replies
}

func (r Replay) run(ctx context.Context, nextCaller func() uint32, goesOn func(now time.Duration) bool) (result Result, err error) {
	var conns []*replaying
	var sockets poller
	for range r.Connections {
		nc, err := new(net.Dialer).DialContext(ctx, "tcp", r.Address)
		if err != nil {
			return Result{}, err
		}
		defer nc.Close()
		c, err := Access{}.open(ctx, nc)
		if err != nil {
			return Result{}, err
		}
		conns = append(conns, &replaying{conn: c, callers: make([]uint32, r.Depth)})
		sockets.add(c.fd)
	}
	trips, buffers := r.Traffic.templates(), new(buffers)
	if r.Connected != nil {
		r.Connected()
	}
	for began, active := time.Now(), true; active && err == nil; {
		err, active, result.Elapsed = errors.Join(ctx.Err(), sockets.poll()), false, time.Since(began)
		for i, c := range conns {
			if sockets.ready(i) {
				c.heardAt, err = result.Elapsed, errors.Join(err, c.receive(buffers))
			} else if c.owed > 0 && result.Elapsed-c.heardAt > replyTimeout {
				err = fmt.Errorf("no reply for %v", replyTimeout)
			}
			isBetweenCalls := c.owed == 0 && c.trip == 0
			if isBetweenCalls && c.started && !goesOn(result.Elapsed) {
				continue
			}
			if isBetweenCalls {
				for j := range c.callers {
					c.callers[j] = nextCaller()
				}
				result.Calls += int64(r.Depth)
			}
			if c.owed == 0 {
				c.send(trips)
			}
			active, err = true, errors.Join(err, c.flush())
		}
	}
	return result, err
}

func (t Traffic) templates() [][]template {
	trips := make([][]template, len(t))
	for i, commands := range t {
		for _, words := range commands {
			command := newTemplate(words, 0)
			command.digits = nil // a script may contain LastDigit
			trips[i] = append(trips[i], command)
		}
	}
	return trips
}

// send appends the next round trip to the output.
func (c *replaying) send(trips [][]template) {
	commands := trips[c.trip]
	for _, caller := range c.callers {
		for i := range commands {
			c.out = commands[i].append(c.out, caller)
		}
	}
	c.started, c.owed, c.trip = true, len(c.callers)*len(commands), (c.trip+1)%len(trips)
}

func (c *replaying) receive(b *buffers) error {
	in, err := c.read(b)
	for err == nil && len(in) > 0 {
		r := reader{in: in}
		if r.skip(); r.err == errIncomplete && len(in) < readBytes {
			break
		}
		if r.err != nil || c.owed == 0 {
			return fmt.Errorf("wrong reply %.200q", in)
		}
		in = in[r.at:]
		c.owed--
	}
	c.in = append(c.in[:0], in...)
	return err
}
