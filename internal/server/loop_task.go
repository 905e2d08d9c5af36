package server

import (
	"math"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// This file executes commands that may be a lot of work and need not be atomic, such as KEYS or a WATCH of many keys, in steps.
// Each step takes a heavy turn of its connection. Meanwhile the connection's later commands wait, and all other connections are
// served. Within a transaction or a script, which are themselves atomic steps, such a command runs in one go.

// atOnce is a deadline for a step that never comes.
const atOnce = time.Duration(math.MaxInt64)

// inSteps executes a command of the loop's client, in steps unless the first one completes it.
func (l *loop) inSteps(words [][]byte, w *resp.Writer, work steps) {
	c, until := l.client, atOnce
	if l.holds == nil {
		until = l.server.clock.Uptime() + stepTime
	}
	if !work.step(l, words, w, until) {
		mute := (c.reply == replyOff || c.reply == replySkipThis) && !c.answersAnyway
		if !l.ownWords {
			words = argv.CloneWords(words)
		}
		c.task = &task{steps: work, command: c.last, words: words, mute: mute}
		return
	}
	work.reply(w)
	if g := work.gathered(); g != nil {
		w.Buf = slices.Grow(w.Buf, g.bytes)
		for _, buffer := range g.buffers {
			w.Buf = append(w.Buf, buffer...)
		}
		g.giveBack()
	}
}

// goOn does the next step of a connection's task.
func (l *loop) goOn(c *conn) {
	t := c.task
	if c.out == nil {
		c.out = l.outputs.take()
	}
	start, began := len(c.out), l.server.clock.Uptime()
	w := &l.answering
	*w = resp.Writer{Buf: c.out, Version: c.version}
	c.out = nil // as in answer, what a busy pass pushes meanwhile follows the step's output
	done := t.step(l, t.words, w, began+stepTime)
	if done {
		t.reply(w)
	}
	if t.mute {
		w.Buf = w.Buf[:start]
	}
	c.out, w.Buf = append(w.Buf, c.out...), nil
	t.book(l.server.clock.Uptime() - began)
	switch {
	case !c.countGathered(t):
		return
	case done:
		c.task = nil
		l.bookTask(c, t)
		c.sendGathered(t)
	}
	c.flush()
	l.requeue(c)
}

func (t *task) book(spent time.Duration) {
	t.spent += spent
	t.longest = max(t.longest, spent)
}

// bookTask counts a command that ran in steps. SLOWLOG records its total time; LATENCY records its longest step, which is how
// long others had to wait at a time.
func (l *loop) bookTask(c *conn, t *task) {
	l.book(t.command, 1, t.spent)
	c.noteCalls(t.command, 1)
	if l.server.isSlow(t.spent) && !t.command.Has(command.SkipSlowlog) {
		l.server.logSlow(c, redacted(t.command, t.words), t.spent)
	}
	l.noteLatency(t.command.Slow(), t.longest)
	l.publish()
}

// countGathered counts a task's gathered output as unsent. It returns false if that is more than the connection may have, which
// closes the connection.
func (c *conn) countGathered(t *task) bool {
	g := t.gathered()
	if g == nil {
		return true
	}
	c.unsent.bytes += g.bytes - t.bytes
	c.holdUnsent(g.held - t.held)
	t.bytes, t.held = g.bytes, g.held
	if c.exceedsOutput() {
		c.closeBehind()
		return false
	}
	return true
}

// sendGathered moves a task's gathered output to the end of the connection's output.
func (c *conn) sendGathered(t *task) {
	g := t.gathered()
	if g == nil || len(g.buffers) == 0 {
		return
	}
	if t.mute {
		c.unsent.bytes -= g.bytes
		c.holdUnsent(-g.held)
		g.giveBack()
		return
	}
	c.unsent.add(c.out)
	c.holdUnsent(cap(c.out))
	c.out = nil
	c.unsent.buffers = append(c.unsent.buffers, g.buffers...)
}
