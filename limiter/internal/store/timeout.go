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
// sent late or is still queued, the socket has bytes to read, or the timer itself was late.

const (
	// timerSlack is how late a timer may be in a process that has CPU to spare.
	timerSlack = 2 * time.Millisecond

	// recheckInterval is how soon a call that is overdue looks again, or recheckPerCall for each pending
	// call if that is longer. Otherwise the looks of a burst would take the CPU that its replies need.
	recheckInterval = time.Millisecond
	recheckPerCall  = 20 * time.Microsecond

	// maxLateTimers is how often a late timer alone moves a deadline. A command and its reply pass
	// through up to that many goroutines, each of which may wait for a turn.
	maxLateTimers = 4

	// maxExtension bounds how far a deadline moves.
	maxExtension = time.Second
)

// await waits for the call to finish, until the deadline or, if the process is late, at most until latest. If it
// returns an error, it has reported to the breaker.
func (c *Call) await(ctx context.Context, deadline, latest time.Time) error {
	for due, lateTimers := deadline, 0; ; {
		if now := time.Now(); due.Before(now) {
			due = now
		}
		if c.conn.wait(ctx, c, due) {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return c.giveUp(err, errNoVerdict)
		}

		now, p := time.Now(), c.conn.progressOf(c)
		firstLook := p.writtenAt.Add(min(recheckInterval, c.client.options.LeastTimeout))
		reconnecting := halfwayTo(ctx, deadline, c.node.reconnectingUntil())
		switch {
		case !now.Before(latest):
			return c.timeOut()
		case now.Before(deadline.Add(p.sendDelay)):
			due = deadline.Add(p.sendDelay)
		case now.Before(reconnecting):
			due = reconnecting
		case now.Before(firstLook): // the process was held up before it started the call
			due = firstLook
		case p.unsent || c.conn.hasUnread():
			due = now.Add(max(recheckInterval, time.Duration(p.pending)*recheckPerCall))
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
	timeout, roundTrip := c.node.client.options.Timeout, time.Duration(c.node.peer.roundTrip.Load())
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
	stage := c.conn.abandon(c)
	if stage == finished {
		return nil
	}
	c.unanswered = stage != dropped
	c.abandoned, c.inFlight = true, c.unanswered
	c.report(verdict)
	c.report = noReport
	return err
}
