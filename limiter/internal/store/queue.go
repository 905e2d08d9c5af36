package store

import (
	"slices"
	"time"
)

// This file writes calls. A call is written at once, by its own goroutine, if nothing is in flight. Otherwise it
// joins a batch, which collects calls until all before it are answered, but for no more than collectTime. So
// batches are deep on a fast network, and on a slow one no call has to wait for two round trips.

const (
	maxBatches = 16  // in flight; a silent server gets no more, so later calls can still be dropped
	maxBatch   = 512 // commands
)

// A stage is how far a call has got on its connection.
type stage uint8

const (
	queued  stage = iota
	dropped       // its caller has left before it was written
	written
	finished
)

func (c *Call) expectsReply() bool { return !c.internal && c.stage != dropped }

// submit queues a call, unless isFull objects to the number that are pending. It does not block.
func (c *conn) submit(call *Call, isFull func(pending int) bool) (accepted bool) {
	c.mu.Lock()
	if !call.internal && isFull(c.pending) {
		c.mu.Unlock()
		return false
	}
	call.conn, call.stage, call.sendDelay, call.writtenAt = c, queued, 0, time.Time{}
	if c.is(connClosed) {
		call.finish(c.err, true)
		c.mu.Unlock()
		return true
	}
	c.queue = append(c.queue, call)
	if !call.internal {
		if c.pending++; c.is(connConnecting) {
			c.peer.noteCall(time.Now())
		}
	}
	if len(c.queue) == 1 && c.batches > 0 {
		c.startCollectingLocked()
	}
	c.checkAndWriteAndUnlock()
	return true
}

func (c *conn) startCollectingLocked() {
	c.queuedSince = time.Now()
	if c.collectTimer != nil {
		c.collectTimer.Reset(c.collectTime())
		return
	}
	c.collectTimer = time.AfterFunc(c.collectTime(), func() {
		c.mu.Lock()
		c.collected = len(c.queue) > 0
		c.checkAndWriteAndUnlock()
	})
}

// collectTime spreads maxBatches over the least timeout, or over a round trip if that is longer.
func (c *conn) collectTime() time.Duration {
	o := &c.client.options
	return max(o.LeastTimeout, min(time.Duration(c.peer.roundTrip.Load()), o.LongTimeout)) / maxBatches
}

// hasRoomLocked reports whether nothing but this process keeps a further batch from being written.
func (c *conn) hasRoomLocked() bool { return c.is(connOpen) && c.batches < maxBatches }

func (c *conn) isBatchDueLocked() bool {
	isComplete := c.batches == 0 || c.collected || len(c.queue) >= maxBatch
	return len(c.queue) > 0 && isComplete && c.hasRoomLocked()
}

// checkAndWriteAndUnlock is writeAndUnlock for a goroutine that has not just read. It writes nothing to a
// connection that the server has closed, since those commands would count as possibly run.
func (c *conn) checkAndWriteAndUnlock() {
	switch {
	case !c.isBatchDueLocked():
	case !c.reading:
		c.pollLocked()
	case c.socket.hasEnded(): // the reader has not run yet, as after a freeze
		c.mu.Unlock()
		return
	}
	c.writeAndUnlock()
}

// writeAndUnlock writes the batches that are due. It releases mu before the system call.
func (c *conn) writeAndUnlock() {
	if !c.isBatchDueLocked() {
		c.mu.Unlock()
		return
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	for c.isBatchDueLocked() {
		c.takeBatchLocked()
	}
	c.mu.Unlock()
	if len(c.output) > 0 {
		_, _ = c.stream.Write(c.output) // the reader meets any failure
	}
	if c.output = c.output[:0]; cap(c.output) > 2*bufferBytes {
		c.output = nil
	}
}

// takeBatchLocked moves calls from the queue to inFlight, and their commands to output.
func (c *conn) takeBatchLocked() {
	now := time.Now()
	var delay time.Duration
	if !c.queuedSince.IsZero() {
		if late := now.Sub(c.queuedSince) - c.collectTime(); late > timerSlack {
			delay = late
		}
	}
	var last *Call
	taken := 0
	for size := 0; taken < len(c.queue) && size < maxBatch; taken++ {
		call := c.queue[taken]
		if call.stage == dropped {
			if !call.internal {
				c.pending--
			}
			continue
		}
		if call.asking {
			c.output = appendCommand(c.output, "ASKING")
		}
		c.output = appendCommand(c.output, call.Args...)
		call.stage, call.writtenAt, call.sendDelay = written, now, delay
		call.skipsReply, call.endsBatch = call.asking, false
		if !call.internal && (last == nil || last.internal) {
			c.peer.noteCall(now)
		}
		c.inFlight.push(call)
		last, size = call, size+1
	}
	if last != nil {
		last.endsBatch = true
		c.batches++
	}
	c.emptyQueueLocked(taken)
}

// emptyQueueLocked removes so many calls from the front of the queue.
func (c *conn) emptyQueueLocked(count int) {
	c.queue = slices.Delete(c.queue, 0, count)
	if len(c.queue) == 0 && !c.queuedSince.IsZero() {
		c.collected, c.queuedSince = false, time.Time{}
		if c.collectTimer != nil {
			c.collectTimer.Stop()
		}
	}
}

// abandon is for a caller who stops waiting. It drops the call if it is still queued, unless it has Keep, and
// returns the stage that the call is then in.
func (c *conn) abandon(call *Call) stage {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case call.stage == finished:
		<-call.done
	case call.stage == queued && !call.Keep:
		call.stage = dropped
	}
	return call.stage
}

// A progress is how a call that is overdue stands.
type progress struct {
	unsent    bool          // it is queued although it could be written
	sendDelay time.Duration // by which the process was late in writing it
	writtenAt time.Time
	pending   int // calls on its connection
}

func (c *conn) progressOf(call *Call) progress {
	c.mu.Lock()
	defer c.mu.Unlock()
	return progress{call.stage == queued && c.hasRoomLocked(), call.sendDelay, call.writtenAt, c.pending}
}
