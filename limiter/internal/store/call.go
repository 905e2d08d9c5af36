package store

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
)

const (
	maxRedirects = 16

	// tryAgainPause is the wait before a command is repeated whose keys are on both sides of a
	// slot migration.
	tryAgainPause = time.Millisecond
)

// A Call is one command and its reply. Get one from NewCall, fill in Args, then call Start, Wait
// and Release, each once.
type Call struct {
	// Args is the command. Args[1] is a key, and all other keys are in its slot.
	Args []string

	// Keep has the command sent even if Wait gives up first.
	Keep bool

	client     *Client
	node       *node
	report     func(error) // to the node's breaker
	asking     bool
	abandoned  bool // a sender may still use the call, so it cannot be reused
	unanswered bool
	timer      *time.Timer
	refusal    error // why the call was not queued

	taken atomic.Bool   // by a sender to write it, or by Wait to drop it
	done  chan struct{} // gets a value once reply and err are set
	reply []int64
	err   error
}

// NewCall returns a Call without arguments.
func (c *Client) NewCall() *Call {
	if call, ok := c.calls.Get().(*Call); ok {
		return call
	}
	return &Call{client: c, done: make(chan struct{}, 1)}
}

// Release ends the use of the call and of its reply.
func (c *Call) Release() {
	if !c.abandoned {
		clear(c.Args)
		c.Args, c.Keep, c.asking, c.unanswered, c.node = c.Args[:0], false, false, false, nil
		c.client.calls.Put(c)
	}
}

// Start queues the command for its master. It does not block.
func (c *Call) Start() {
	routes := c.client.routes.Load()
	if routes.err != nil {
		c.refusal = routes.err
		return
	}
	c.startAt(routes.nodeFor(c.Args[1]))
}

func (c *Call) startAt(n *node) {
	c.node = n
	if c.report, c.refusal = n.breaker.admit(); c.refusal != nil {
		return
	}
	c.taken.Store(false)
	if c.refusal = n.enqueue(c); c.refusal != nil {
		c.report(c.refusal)
	}
}

// Wait returns the integers of the reply, with nested arrays flattened. It follows redirections.
// If ctx ends first, the error is ctx.Err() itself.
func (c *Call) Wait(ctx context.Context, deadline time.Time) ([]int64, error) {
	for redirects := 0; ; {
		if c.refusal != nil {
			return nil, c.refusal
		}
		if err := c.await(ctx, deadline); err != nil {
			return nil, err
		}
		if c.err == nil {
			c.report(nil)
			return c.reply, nil
		}
		err := errorAt(c.node.addr, c.err)
		reply, isReply := c.err.(ReplyError)
		c.unanswered = !isReply && c.err != errNotConnected
		if !isReply || reply.isFailure() {
			if code := reply.code(); code == "READONLY" || code == "MASTERDOWN" {
				c.node.demoted.Store(true)
			}
			c.report(err)
			return nil, err
		}
		c.report(nil)

		switch fields := strings.Fields(string(reply)); {
		case strings.HasPrefix(string(reply), "ERR unknown command"):
			return nil, fmt.Errorf("%w: %s does not know %s", ErrUnsupported, c.node.addr, c.Args[0])
		case fields[0] == "TRYAGAIN" && time.Until(deadline) > 2*tryAgainPause && ctx.Err() == nil:
			time.Sleep(tryAgainPause)
			c.asking, redirects = false, 0
			c.Start()
		case (fields[0] == "MOVED" || fields[0] == "ASK") && len(fields) == 3 && redirects < maxRedirects:
			redirects++
			c.asking = fields[0] == "ASK"
			next := c.client.redirect(c.node, fields[2], slot.Of([]byte(c.Args[1])), !c.asking)
			if next == nil {
				return nil, err
			}
			c.startAt(next)
		default:
			if fields[0] == "CROSSSLOT" { // a single server has become a cluster
				c.client.requestRefresh()
			}
			return nil, err
		}
	}
}

// Unanswered reports whether the server may execute a command for which Wait has returned an error.
func (c *Call) Unanswered() bool { return c.unanswered }

// await waits for the sender. If it returns an error, it has reported to the breaker.
func (c *Call) await(ctx context.Context, deadline time.Time) error {
	if c.timer == nil {
		c.timer = time.NewTimer(time.Until(deadline))
	} else {
		c.timer.Reset(time.Until(deadline))
	}
	defer c.timer.Stop()

	var err, verdict error
	select {
	case <-c.done:
		return nil
	case <-c.timer.C:
		err, verdict = c.node.errTimeout, c.node.errTimeout
	case <-ctx.Done():
		err, verdict = ctx.Err(), errNoVerdict
	}
	select {
	case <-c.done: // a caller that was not scheduled in time finds both ready
		return nil
	default:
	}
	c.unanswered = c.Keep || c.taken.Swap(true)
	c.abandoned = true
	c.report(verdict)
	return err
}

// Rejected reports whether the server answered with an error that may concern this command alone.
// While other commands succeed the breaker stays closed, so nothing else reports it.
func Rejected(err error) bool {
	reply, ok := errors.AsType[ReplyError](err)
	return ok && (!reply.isFailure() || reply.code() == "NOPERM") || errors.Is(err, ErrUnsupported)
}
