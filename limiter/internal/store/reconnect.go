package store

import (
	"context"
	"time"
)

// This file carries calls over a connection that the master has closed. A server does that when it hands
// over to another master, or finds a client idle, and has then run no command that it has not answered.
// A crash or a proxy can close a connection after a command has run, and the client cannot tell which it was.

// maxAttempts bounds how often a command meets a closed connection.
const maxAttempts = 4

// repeatable has the commands that are written a second time. Those on tickets and permits count once
// anyway. A decision that counts twice refuses a little early, while its failure mode could admit anybody.
// Charges and refunds are not among them.
var repeatable = map[string]bool{
	"CL.THROTTLE": true, "CL.PTHROTTLE": true, "CL.MTHROTTLE": true, "CL.PSCHEDULE": true, "CL.PPROBE": true,
	"CL.CHECK": true, "CL.MCHECK": true, "CL.RESERVE": true, "CL.SETTLE": true,
	"CL.ACQUIRE": true, "CL.RENEW": true, "CL.RELEASE": true,
}

// resend queues the command again if it has failed for a connection that the master has just closed.
func (c *Call) resend(ctx context.Context) (queued bool) {
	n := c.node
	hungUp := n.sockets.hungUp.Load()
	c.attempts++
	switch {
	case c.abandoned, c.attempts == maxAttempts, ctx.Err() != nil:
		return false
	case hungUp == nil || time.Since(*hungUp) > max(n.client.options.LongTimeout, maxExtension):
		return false
	case !c.unwritten && (c.lost || !repeatable[c.Args[0]]):
		return false
	}
	c.lost = c.lost || !c.unwritten
	c.taken.Store(false)
	return n.enqueue(c) == nil
}

// reconnectingUntil returns the time before which no call times out, because the master has closed a
// connection and the next one is being made or is new. It may be in the past.
func (n *node) reconnectingUntil() time.Time {
	if hungUp := n.sockets.hungUp.Load(); hungUp != nil {
		return hungUp.Add(n.client.options.LongTimeout)
	}
	return time.Time{}
}

// halfwayTo returns how far a deadline may move within ctx. A call whose context ends is refused, whatever
// its failure mode.
func halfwayTo(ctx context.Context, deadline, latest time.Time) time.Time {
	if end, ok := ctx.Deadline(); ok && end.Sub(deadline)/2 < latest.Sub(deadline) {
		return deadline.Add(end.Sub(deadline) / 2)
	}
	return latest
}
