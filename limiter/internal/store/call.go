package store

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
)

const (
	maxRedirects = 16

	// tryAgainPause is the wait before a command is repeated whose keys are on both sides of a
	// slot migration.
	tryAgainPause = time.Millisecond

	// timeoutMemory spans several probes of an open breaker.
	timeoutMemory = time.Second
)

// An Admission is a way in which a call passes a circuit breaker.
type Admission uint8

const (
	// AsProbe passes an open breaker only as its occasional probe.
	AsProbe Admission = iota

	// IfClosed is never a probe. It is for a command that had better not be sent than go unanswered.
	IfClosed

	// IfAnswering is IfClosed, and is not sent to a master that has answered nothing for
	// Options.LongTimeout either.
	IfAnswering

	// UnlessSilent is for a call that waits long. It passes a breaker that shorter calls have opened,
	// unless the master has answered nothing for Options.LongTimeout.
	UnlessSilent

	// Always ignores the breaker and tells it nothing. It is for commands that a master serves even
	// when it fails others.
	Always
)

// A Call is one command and its reply. Get one from NewCall, fill in Args, then call Start, Wait
// and Release, each once.
type Call struct {
	// Args is the command. Args[1] is a key unless Triples is set, and all keys are in one slot.
	Args []string

	// Triples is the index in Args of the first caller of CL.MCHECK, CL.RESERVE or CL.SETTLE, and
	// otherwise 0. These are Optional, and a user who may not run one gets ErrUnsupported too.
	Triples int

	// Keep has the command sent even if Wait gives up first.
	Keep bool

	// Admission says what the call does while its master's breaker is open.
	Admission Admission

	// Optional says that the caller can do without the command if the server does not know it.
	Optional bool

	// Unreported says that a master which rejects the command does not count as failing.
	Unreported bool

	// Policy says that the reply is like that of CL.CHECK, which has Limits.
	Policy bool

	client     *Client
	node       *node
	report     func(error) // to the node's breaker
	asking     bool
	abandoned  bool // its connection may still use the call, so it cannot be reused
	unanswered bool
	errorReply bool // the last master that got the command has answered with an error
	inFlight   bool // Wait has given up, and the connection will still finish the call
	lost       bool // it was written to a connection that then closed, and has been queued again
	attempts   int  // that have failed
	timer      *time.Timer
	refusal    error // why the call was not queued
	withheld   error // see Withhold

	internal bool // it is about the store itself, and no caller's
	integers []int64
	limits   []PolicyLimit

	// These are guarded by the lock of conn, until the caller has received from done.
	conn       *conn
	stage      stage
	skipsReply bool // the next reply is to ASKING
	endsBatch  bool
	writtenAt  time.Time
	sendDelay  time.Duration // for which the process kept it queued
	done       chan struct{} // gets a value when the stage becomes finished
	reply      reply
	err        error // why the connection has ended without a reply
	unwritten  bool  // that was before the command was written, or after the closing notice
}

// finish wakes the caller, and ends the connection's use of the call.
func (c *Call) finish(err error, unwritten bool) {
	c.stage, c.err, c.unwritten = finished, err, unwritten
	c.done <- struct{}{}
}

// NewCall returns a Call whose Args begin with words.
func (c *Client) NewCall(words ...string) *Call {
	call, ok := c.calls.Get().(*Call)
	if !ok {
		call = &Call{client: c, done: make(chan struct{}, 1)}
	}
	call.Args = append(call.Args, words...)
	return call
}

// Release ends the use of the call and of its reply.
func (c *Call) Release() {
	if !c.abandoned {
		clear(c.Args)
		c.Args, c.Keep, c.Admission, c.Optional = c.Args[:0], false, AsProbe, false
		c.Policy, c.asking, c.unanswered, c.node, c.conn = false, false, false, nil, nil
		c.Triples, c.errorReply, c.lost, c.attempts = 0, false, false, 0
		c.Unreported, c.withheld = false, nil
		c.client.calls.Put(c)
	}
}

// Withhold makes a call that is not started yet fail with err, unless that is nil. It is then never sent.
func (c *Call) Withhold(err error) {
	if err != nil {
		c.withheld = err
	}
}

// Start writes the command to its master, or queues it. It does not block, and Wait must follow.
func (c *Call) Start() {
	if c.withheld != nil {
		return
	}
	routes := c.client.routes.Load()
	if routes.err != nil {
		c.refusal = routes.err
		return
	}
	c.startAt(routes.nodeFor(c.key()))
}

func (c *Call) key() string { return c.Args[max(c.Triples, 1)] }

func (c *Call) startAt(n *node) {
	c.node, c.unanswered, c.errorReply = n, false, false
	if c.report, c.refusal = n.admit(c.Admission); c.refusal != nil {
		return
	}
	if c.refusal = n.enqueue(c); c.refusal != nil {
		c.report(c.refusal)
	}
}

// admit returns the function to which a call's outcome must be reported, or why it may not be sent.
func (n *node) admit(admission Admission) (report func(error), err error) {
	switch {
	case admission == Always:
		return noReport, nil
	case (admission == IfClosed || admission == IfAnswering) && n.breaker.open.Load():
		return nil, *n.breaker.cause.Load()
	case admission == IfAnswering && n.isSilent():
		return nil, n.errTimeout
	}
	if report, err = n.breaker.admit(); err != nil && admission == UnlessSilent && !n.isSilent() {
		return noReport, nil
	}
	return report, err
}

func noReport(error) {}

// Wait returns the integers of the reply, with nested arrays flattened. It follows redirections.
// If ctx ends first, the error is ctx.Err() itself. The deadline is the store's: it moves by up to
// a second if the process is late. Wait may be called again if the call is still InFlight.
func (c *Call) Wait(ctx context.Context, deadline time.Time) ([]int64, error) {
	if c.inFlight = false; c.withheld != nil {
		return nil, c.withheld
	}
	if c.node == nil && c.client.awaitFirstAttempt(ctx, deadline) {
		c.Start()
	}
	for redirects, latest := 0, deadline.Add(maxExtension); ; {
		if c.refusal != nil && c.hasNewMaster() { // its node was closed as the call started
			c.Start()
		}
		if c.refusal != nil {
			return nil, c.refusal
		}
		if err := c.await(ctx, deadline, latest); err != nil {
			return nil, err
		}
		failure := c.err
		if failure == nil {
			if failure = c.decode(); failure == nil {
				c.succeed()
				return c.integers, nil
			}
		} else if former := c.node; c.resend(ctx, deadline) {
			if c.node != former {
				deadline = c.renewed(ctx, deadline, latest)
			}
			continue
		}
		err := errorAt(c.node.addr, failure)
		reply, isReply := failure.(ReplyError)
		c.unanswered, c.errorReply = !isReply && !c.unwritten, isReply
		if (c.Triples > 0 || c.Args[0] == "CL.PSCHEDULE") && forbidden(err) {
			c.report(nil)
			return nil, fmt.Errorf("%w: the user may not run %s (%w)", ErrUnsupported, c.Args[0], err)
		}
		if !isReply || reply.isFailure() {
			if code := reply.code(); code == "READONLY" || code == "MASTERDOWN" {
				c.node.demoted.Store(true)
			}
			c.report(err)
			return nil, err
		}
		if c.report(nil); forbidden(err) && !c.Unreported {
			c.node.refusals.add(c.Args[0], err)
		}
		if unsupported := c.unsupported(reply); unsupported != nil {
			return nil, unsupported
		}
		deadline = c.renewed(ctx, deadline, latest)

		switch fields := strings.Fields(string(reply)); {
		case fields[0] == "TRYAGAIN" && time.Until(deadline) > 2*tryAgainPause && ctx.Err() == nil:
			time.Sleep(tryAgainPause)
			c.asking, redirects = false, 0
			c.Start()
		case (fields[0] == "MOVED" || fields[0] == "ASK") && len(fields) == 3 && redirects < maxRedirects:
			redirects++
			c.asking = fields[0] == "ASK"
			next := c.client.redirect(c.node, fields[2], slot.Of([]byte(c.key())), !c.asking)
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

// renewed returns the deadline for a call that goes to another master. The process may have been late to
// hear of that.
func (c *Call) renewed(ctx context.Context, deadline, latest time.Time) time.Time {
	if now := time.Now(); now.After(deadline) {
		return halfwayTo(ctx, now, now.Add(min(c.client.options.Timeout, latest.Sub(now))))
	}
	return deadline
}

// Unanswered reports whether the server may execute a command for which Wait has returned an error.
func (c *Call) Unanswered() bool { return c.unanswered || c.lost }

// Written reports whether a command for which Wait has returned an error has left this process.
func (c *Call) Written() bool { return c.Unanswered() || c.errorReply }

// MayHoldTicket reports whether the ticket of a CL.RESERVE for which Wait has returned err must be settled.
func (c *Call) MayHoldTicket(err error) bool {
	if NoRoom(err) {
		return c.Unanswered() // only an earlier write can have opened it
	}
	return c.Written() && !Permanent(err)
}

// InFlight reports whether Wait has given up on a command that was written, or will be.
func (c *Call) InFlight() bool { return c.inFlight }

func (c *Call) succeed() {
	c.node.refusals.remove(c.Args[0])
	var verdict error
	if c.Admission == UnlessSilent {
		// While shorter calls time out, the success of a long one does not show that they would not.
		if at := c.node.lastTimeout.Load(); at != nil && time.Since(*at) < timeoutMemory {
			verdict = errNoVerdict
		}
	}
	c.report(verdict)
}

// unsupported returns an ErrUnsupported if the reply says that the server does not know the command,
// or a word in it such as SLIDING or MONTH.
func (c *Call) unsupported(reply ReplyError) (err error) {
	if _, word, found := strings.Cut(string(reply), "Couldn't parse as integer: "); found {
		err = fmt.Errorf("%w: it does not know %s and needs an upgrade (%w)", ErrUnsupported, word, errorAt(c.node.addr, reply))
		c.node.refusals.add("algorithm", err) // the same command succeeds with other words
	} else if strings.HasPrefix(string(reply), "ERR unknown command") {
		err = fmt.Errorf("%w: %s does not know %s", ErrUnsupported, c.node.addr, c.Args[0])
		if !c.Optional && !c.Unreported && c.Triples == 0 {
			c.node.refusals.add(c.Args[0], err)
		}
	}
	return err
}
