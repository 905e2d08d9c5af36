package loadgen

import (
	"context"
	"time"
)

// LastDigit stands for the last digit of a key's number in the words of a Step.
const LastDigit = "%"

// A Step is one call, of any command, on each of its keys.
type Step struct {
	Words []string // with KeyNumber, and perhaps LastDigit
	Reply string   // how each reply must begin, in RESP
	Keys  []uint32 // numbers below MaxKeys
}

// Take takes the steps in a closed loop, with pipelines of depth calls. A step begins when all calls of
// the previous one are answered. Take calls connected before the first call.
func Take(ctx context.Context, address string, connections, depth int, connected func(), steps ...Step) error {
	g := newGenerator(address, new(source), Form{})
	g.Connected = connected
	_, err := g.run(ctx, connections, false, func(c *conn, now time.Duration) (more bool) {
		if len(steps) > 0 && g.calls.unfilled == 0 && g.replies.seen == g.calls.expected {
			g.calls.fill, g.calls.order = newTemplate(steps[0].Words, 0), steps[0].Keys
			g.calls.unfilled = uint32(len(steps[0].Keys))
			g.replies.form.Words, g.replies.beginning = steps[0].Words, steps[0].Reply
			steps = steps[1:]
		}
		if len(c.batches) == 0 {
			c.addDue(now, min(depth, int(g.calls.unfilled)))
		}
		return g.calls.unfilled > 0 || len(steps) > 0
	})
	return err
}
