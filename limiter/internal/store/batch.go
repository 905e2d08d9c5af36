package store

import (
	"context"
	"errors"

	"github.com/redis/rueidis"
)

var errNotConnected = errors.New("not connected")

// A batch is the calls of one pipeline. A sender reuses its batch.
type batch struct {
	calls []*Call
}

// send writes the commands and stores each reply in its call. It blocks until the server has
// answered or the connection has failed, and reports whether any command got a reply.
func (b *batch) send(conn rueidis.Client, sockets *socketSet) (replied bool) {
	if conn == nil {
		for _, call := range b.calls {
			call.err, call.disconnected, call.unwritten = errNotConnected, true, true
		}
		return false
	}
	if len(b.calls) == 0 {
		return false
	}
	// The commands are never reused. After a failed read, DoMulti returns while rueidis's writer may
	// still be reading them.
	commands := make([]rueidis.Completed, 0, len(b.calls))
	builder := conn.B()
	for _, call := range b.calls {
		if call.asking {
			commands = append(commands, builder.Asking().Build())
		}
		commands = append(commands, builder.Arbitrary(call.Args...).Build())
	}
	before := sockets.progress()
	results := conn.DoMulti(context.Background(), commands...)
	after := sockets.progress()
	unwritten := after.writes == before.writes
	for _, call := range b.calls {
		if call.asking { // if ASKING was refused, the command was redirected back
			results = results[1:]
		}
		call.err = call.readReply(&results[0])
		call.disconnected = results[0].NonRedisError() != nil
		call.unwritten = unwritten || (call.disconnected && after.endedAsPlanned(before))
		replied = replied || !call.disconnected
		results = results[1:]
	}
	return replied && !unwritten
}

// finish wakes the callers and empties the batch.
func (b *batch) finish() {
	for _, call := range b.calls {
		call.done <- struct{}{}
	}
	clear(b.calls)
	b.calls = b.calls[:0]
}

func (c *Call) readReply(result *rueidis.RedisResult) error {
	c.reply, c.limits = c.reply[:0], c.limits[:0]
	if err := result.NonRedisError(); err != nil {
		return translate(err)
	}
	message, err := result.ToMessage()
	if err != nil && !message.IsNil() {
		text, _ := message.ToString() // unlike err, with its code
		return ReplyError(text)
	}
	if c.Policy {
		return c.readPolicyReply(&message)
	}
	c.reply, err = appendIntegers(c.reply, &message)
	return err
}

func appendIntegers(to []int64, message *rueidis.RedisMessage) ([]int64, error) {
	if message.IsInt64() {
		n, err := message.ToInt64()
		return append(to, n), err
	}
	elements, err := message.ToArray()
	if err != nil {
		return to, errReply
	}
	for i := range elements {
		if to, err = appendIntegers(to, &elements[i]); err != nil {
			break
		}
	}
	return to, err
}
