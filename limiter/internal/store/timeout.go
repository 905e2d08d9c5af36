package store

import (
	"context"
	"fmt"
	"runtime"
	"time"
)

// This file tells a late store from a late process. A process that is short of CPU takes tens of
// milliseconds to write a command and to read its reply, and must not give up on a store that
// answers at once. So a deadline moves while there is evidence against the process: the command was
// sent late or waits for a free sender, the socket has bytes to read, or the timer itself was late.

const (
	// timerSlack is how late a timer may be in a process that has CPU to spare.
	timerSlack = 2 * time.Millisecond

	// recheckInterval is how soon a call that is overdue looks again, or recheckPerCall for each pending
	// call if that is longer. Otherwise the looks of a burst would take the CPU that its replies need.
	recheckInterval = time.Millisecond
	recheckPerCall  = 20 * time.Microsecond

	// maxLateTimers is how often a late timer alone moves a deadline. A command and its reply pass
	// through that many goroutines, each of which may wait for a turn.
	maxLateTimers = 4

	// maxExtension bounds how far a deadline moves.
	maxExtension = time.Second
)

// await waits for the sender, until the deadline or, if the process is late, at most until latest. If it
// returns an error, it has reported to the breaker.
func (c *Call) await(ctx context.Context, deadline, latest time.Time) error {
	for due, lateTimers := deadline, 0; ; {
		now := time.Now()
		if due.Before(now) {
			due = now
		}
		if c.timer == nil {
			c.timer = time.NewTimer(due.Sub(now))
		} else {
			c.timer.Reset(due.Sub(now))
		}
		select {
		case <-c.done:
			c.timer.Stop()
			return nil
		case <-ctx.Done():
			c.timer.Stop()
			return c.giveUp(ctx.Err(), errNoVerdict)
		case <-c.timer.C:
		}

		now = time.Now()
		unsent, sendDelay, pending := c.node.progressOf(c)
		reconnecting := halfwayTo(ctx, deadline, c.node.reconnectingUntil())
		switch {
		case !now.Before(latest):
			return c.timeOut()
		case now.Before(deadline.Add(sendDelay)):
			due = deadline.Add(sendDelay)
		case now.Before(reconnecting):
			due = reconnecting
		case unsent || c.node.sockets.hasUnread():
			due = now.Add(max(recheckInterval, time.Duration(pending)*recheckPerCall))
		case now.Sub(due) > timerSlack && lateTimers < maxLateTimers:
			// Whatever held up the timer may hold up the goroutines that write and read, or a store on
			// the same host.
			due, lateTimers = now.Add(timerSlack), lateTimers+1
		default:
			runtime.Gosched() // for a reply that was read and is on its way here
			return c.timeOut()
		}
		if due.After(latest) {
			due = latest
		}
	}
}

func (c *Call) timeOut() error {
	cause := c.node.errTimeout
	timeout, roundTrip := c.node.client.options.Timeout, time.Duration(c.node.sockets.roundTrip.Load())
	if roundTrip > timeout { // otherwise a healthy server that is far away would look like one that is down
		cause = fmt.Errorf("%w of %v: a round trip to this server takes %v, so raise the timeout",
			cause, timeout, roundTrip.Round(100*time.Microsecond))
	}
	err := c.giveUp(cause, cause)
	if err != nil && c.Admission != UnlessSilent {
		now := time.Now()
		c.node.lastTimeout.Store(&now)
	}
	return err
}

// giveUp ends the wait with err, unless the reply has just arrived.
func (c *Call) giveUp(err, verdict error) error {
	select {
	case <-c.done:
		return nil
	default:
	}
	c.unanswered = c.Keep || c.taken.Swap(true)
	c.abandoned, c.inFlight = true, c.unanswered
	c.report(verdict)
	c.report = noReport
	return err
}

// progressOf reports whether a call is queued although a sender could take it, or else by how much
// the process was late in sending it. It also returns the number of the node's pending calls.
func (n *node) progressOf(call *Call) (unsent bool, sendDelay time.Duration, pending int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if call.taken.Load() {
		return false, call.sendDelay, n.pending
	}
	return n.inFlight < senders && n.conn != nil, 0, n.pending
}
