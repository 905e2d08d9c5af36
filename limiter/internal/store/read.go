package store

import (
	"context"
	"errors"
	"io"
	"os"
	"runtime"
	"time"
)

// This file reads replies. A connection has at most one reader, which hands each reply to the oldest call in
// flight. A caller who waits and finds no reader becomes it, so a lone call involves no other goroutine. If calls
// remain when that caller leaves, a goroutine reads until none is left.
//
// An idle connection has no reader, and is polled instead. One that cannot be polled keeps its goroutine.

// A cellserver that closes a connection with clientName on purpose ends its output with closingNotice. That
// promises that none of the commands which it has left unanswered has run.
const (
	clientName    = "cellserver-limiter"
	closingNotice = ">1\r\n+closing\r\n"
)

// wait reports whether the call has finished before until, and before ctx has ended.
func (c *conn) wait(ctx context.Context, call *Call, until time.Time) bool {
	c.mu.Lock()
	if call.stage != finished && !c.reading && c.is(connOpen) {
		c.readForLocked(ctx, call, until)
		if call.stage != finished {
			c.mu.Unlock()
			return false
		}
	}
	isFinished := call.stage == finished
	c.mu.Unlock()
	if isFinished {
		<-call.done
		return true
	}
	if call.timer == nil {
		call.timer = time.NewTimer(time.Until(until))
	} else {
		call.timer.Reset(time.Until(until))
	}
	defer call.timer.Stop()
	select {
	case <-call.done:
		return true
	case <-ctx.Done():
	case <-call.timer.C:
	}
	return false
}

// readForLocked is the reader until the call has finished, ctx has ended or until has passed.
func (c *conn) readForLocked(ctx context.Context, call *Call, until time.Time) {
	c.reading = true
	// A server on the only CPU has answered before the write returns. The read would then never wait, and no other
	// caller could run and join a batch. With more CPUs, yielding would wake a thread.
	if runtime.GOMAXPROCS(0) == 1 {
		c.mu.Unlock()
		runtime.Gosched()
		c.mu.Lock()
	}
	if ctx.Done() != nil {
		defer context.AfterFunc(ctx, c.interrupt)()
	}
	for call.stage != finished && ctx.Err() == nil {
		if timedOut := c.readLocked(ctx, until); timedOut && !time.Now().Before(until) {
			c.pollLocked() // a read does not look at the socket once its deadline has passed
			c.writeAndUnlock()
			c.mu.Lock()
			break
		}
	}
	c.reading = false
	c.passOnReadingLocked()
}

func (c *conn) needsReaderLocked() bool {
	return c.is(connOpen) && (c.inFlight.len() > 0 || len(c.queue) > 0 || c.socket.direct == nil)
}

// passOnReadingLocked starts a goroutine as the reader, if one is needed. There must be none.
func (c *conn) passOnReadingLocked() {
	if !c.needsReaderLocked() {
		return
	}
	c.reading = true
	go func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		for never := time.Now().AddDate(100, 0, 0); c.needsReaderLocked(); {
			c.readLocked(context.Background(), never)
		}
		c.reading = false
	}()
}

// readLocked waits for input without holding mu, delivers it, and writes the batch that is then due. It may time
// out before until, for the deadline or the cancellation of an earlier reader.
func (c *conn) readLocked(ctx context.Context, until time.Time) (timedOut bool) {
	c.mu.Unlock()
	// An earlier deadline stays, so that most calls touch no timer. Changing one can wake another thread.
	if c.readDeadline.IsZero() || until.Before(c.readDeadline) {
		c.readDeadline = until
		_ = c.stream.SetReadDeadline(until) // the read fails too
	}
	err := os.ErrDeadlineExceeded
	if ctx.Err() == nil { // otherwise the new deadline may have undone the interrupt
		err = c.input.fill(c.stream)
	}
	if timedOut = errors.Is(err, os.ErrDeadlineExceeded); timedOut {
		c.readDeadline = time.Time{}
	}
	c.mu.Lock()
	if c.receiveLocked(err); c.isBatchDueLocked() {
		c.writeAndUnlock()
		c.mu.Lock()
	}
	return timedOut
}

// poll notices that the server has closed a connection that nobody reads.
func (c *conn) poll() {
	c.mu.Lock()
	if !c.reading {
		c.pollLocked()
	}
	c.writeAndUnlock()
}

// pollLocked delivers what has arrived, and does not wait. No other goroutine may be the reader.
func (c *conn) pollLocked() {
	// One read returns only one record of TLS, and does not show that the connection ends after it.
	for isFruitful := true; isFruitful && c.is(connOpen); {
		before := c.received
		c.socket.polling = true
		err := c.input.fill(c.stream)
		c.socket.polling = false
		c.receiveLocked(err)
		isFruitful = c.received != before
	}
}

// receiveLocked delivers the replies that a read has completed, and then acts on the read's error.
func (c *conn) receiveLocked(readErr error) {
	for c.is(connOpen) {
		reply, err := c.input.next()
		switch {
		case err != nil:
			c.endLocked(err, false)
		case reply == nil && (readErr == nil || errors.Is(readErr, os.ErrDeadlineExceeded)):
			return
		case reply == nil:
			if !os.IsTimeout(readErr) && readErr != errLongReply {
				c.peer.noteHangUp()
			}
			c.endLocked(readErr, false)
		case string(reply.bytes) == closingNotice: // the server may wait for this side to close first
			c.peer.noteHangUp()
			c.endLocked(io.EOF, true)
		case reply.isPush(): // no other push concerns the library
		case c.inFlight.len() == 0: // such as the last words of a proxy
			c.peer.noteHangUp()
			c.endLocked(errUnasked, false)
		default:
			c.deliverLocked(reply)
		}
	}
}

func (c *conn) deliverLocked(reply *reply) {
	c.received++
	if call := c.inFlight.first(); call.skipsReply { // if ASKING was refused, the command is redirected back
		call.skipsReply = false
		return
	}
	call := c.inFlight.pop()
	if !call.internal {
		c.pending--
		c.peer.noteReply()
	}
	if call.endsBatch {
		if c.batches == maxBatches && len(c.queue) > 0 { // until now, the queue has waited for the server
			c.queuedSince = time.Now()
		}
		c.batches--
	}
	call.reply.copyFrom(reply)
	call.finish(nil, false)
}
