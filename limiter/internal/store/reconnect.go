package store

import (
	"cmp"
	"context"
	"time"
)

// This file carries calls over a connection that the master has closed. A server does that when it hands
// over to another master, or finds a client idle. Its closing notice then makes the unanswered commands count
// as unwritten. Without the notice, as after a crash or through a proxy, they may have run.

// maxAttempts bounds how often a command meets a closed connection.
const maxAttempts = 5

// repeatable has the commands that are written a second time. Those on tickets and permits count once
// anyway. A decision that counts twice refuses a little early, while its failure mode could admit anybody.
// Charges and refunds are not among them.
var repeatable = map[string]bool{
	"CL.THROTTLE": true, "CL.PTHROTTLE": true, "CL.MTHROTTLE": true, "CL.PSCHEDULE": true, "CL.PPROBE": true,
	"CL.CHECK": true, "CL.MCHECK": true, "CL.RESERVE": true, "CL.SETTLE": true,
	"CL.ACQUIRE": true, "CL.RENEW": true, "CL.RELEASE": true,
}

// resend queues a command again whose connection has failed: for the same master if that has just closed
// the connection, and otherwise for the one that has replaced it in the cluster.
func (c *Call) resend(ctx context.Context, deadline time.Time) (queued bool) {
	n := c.node
	c.attempts++
	if c.abandoned || c.attempts >= maxAttempts || ctx.Err() != nil || !c.unwritten && (c.lost || !repeatable[c.Args[0]]) {
		return false
	}
	c.lost = c.lost || !c.unwritten
	hungUp := n.peer.hungUp.Load()
	if hungUp != nil && time.Since(*hungUp) <= max(n.client.options.LongTimeout, maxExtension) && !c.hasNewMaster() {
		if n.enqueue(c) == nil {
			return true
		}
	}
	if !c.awaitNewMaster(ctx, deadline) {
		return false
	}
	c.report(errNoVerdict)
	c.Start()
	return true
}

// hasNewMaster reports whether the slot map has changed the call's master since the call was started.
func (c *Call) hasNewMaster() bool {
	routes := c.client.routes.Load()
	return routes.slots != nil && !c.asking && routes.nodeFor(c.key()) != c.node
}

// awaitNewMaster is hasNewMaster, by a slot map that is newer than the failure. An open breaker shows an
// outage, in which no call waits for one.
func (c *Call) awaitNewMaster(ctx context.Context, deadline time.Time) bool {
	if client := c.client; client.Clustered() && !c.node.breaker.open.Load() && !c.hasNewMaster() {
		select {
		case <-client.refreshNow():
		case <-time.After(time.Until(halfwayTo(ctx, deadline, time.Now().Add(client.options.LongTimeout)))):
		case <-ctx.Done():
		case <-client.stop:
		}
	}
	return c.hasNewMaster()
}

// reconnectingUntil returns the time before which no call times out, because the master is new or has
// closed a connection, and the next one is being made or is new. It may be in the past.
func (n *node) reconnectingUntil() time.Time {
	return cmp.Or(n.peer.hungUp.Load(), &n.promotedAt).Add(n.client.options.LongTimeout)
}

// halfwayTo returns how far a deadline may move within ctx. A call whose context ends is refused, whatever
// its failure mode.
func halfwayTo(ctx context.Context, deadline, latest time.Time) time.Time {
	if end, ok := ctx.Deadline(); ok && end.Sub(deadline)/2 < latest.Sub(deadline) {
		return deadline.Add(end.Sub(deadline) / 2)
	}
	return latest
}
