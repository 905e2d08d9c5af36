package outbox

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/keyrule"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

const (
	// RefundMargin is the time that a refund is allowed for reaching the store before its window ends.
	RefundMargin = 5 * time.Millisecond

	// MaxAge is older than any call.
	MaxAge = 10 * 365 * 24 * time.Hour

	// lateReplyTimeout is longer than the connection waits for any reply.
	lateReplyTimeout = 24 * time.Hour
)

var (
	errNoReply = errors.New("its reply was lost, so the store may or may not have it")

	errBehindCharge error = store.ReplyError("OOM the refund waits behind a charge for which the store had no memory")
)

// A Charge is tokens for one stored key, or for an identity in a policy. They are given back if they
// are negative.
type Charge struct {
	Name   string       // of the limit or policy; empty if the charge is not worth keeping
	Key    string       // with a policy, the identity
	Rule   keyrule.Rule // with a policy, the first of Rules
	Tokens int64
	SendBy time.Duration // the end of the window that it belongs to; 0 for any
	At     time.Duration // when the tokens were used; for a key, only in a bucket's sum

	// IsUsage says that it is the cost of a check which a failure mode has allowed. An outage brings one for
	// each caller, so these leave a quarter of a queue to the costs that the program reports.
	IsUsage bool

	// These are for a policy.
	Policy    string         // with its plan, if any
	Rules     []keyrule.Rule // first that whose tokens count longest
	Late      bool           // the store is told how long ago At is
	Settles   bool           // it ends a reservation, whose policy may turn out to have places and no tokens
	KeepUntil time.Duration  // it is kept at least so long, since its Rules are only a guess; or 0

	kept *sum // if it was kept
}

// maxTokens is the largest charge that can be sent.
func (c *Charge) maxTokens() int64 {
	if c.Policy != "" {
		return keyrule.MaxTokens
	}
	return c.Rule.MaxDebit()
}

func (c *Charge) clamp(tokens int64) int64 { return min(max(tokens, -c.maxTokens()), c.maxTokens()) }

// Keep has a charge sent with the next flush that reaches the store.
func (o *Outbox) Keep(c Charge) { o.keepCharge(c, nil) }

func (o *Outbox) keepCharge(c Charge, cause error) {
	maxBytes := o.config.MaxBytes
	if c.IsUsage && c.kept == nil {
		maxBytes -= maxBytes / 4
	}
	if c.kept != nil || c.Tokens != 0 && (c.SendBy == 0 || o.now() < c.SendBy) {
		o.keepWithin(maxBytes, o.sumOf(c), cause)
	}
}

func (o *Outbox) sumOf(c Charge) *sum {
	if c.kept != nil {
		return c.kept
	}
	return newSum(c, o.config.Epoch.UnixNano(), o.now())
}

// chargeCommand returns a call that charges so many tokens in place of the charge's own.
func (o *Outbox) chargeCommand(c Charge, tokens int64) *store.Call {
	if c.Policy == "" {
		call := o.config.Client.NewCall("CL.PDEBIT")
		call.Args = keyrule.AppendArguments(call.Args, []byte(c.Key), c.Rule.InMilliseconds(), tokens)
		return call
	}
	call := o.config.Client.NewCall("CL.CHARGE", c.Key, c.Policy, strconv.FormatInt(tokens, 10))
	call.Policy = true
	if c.Late && tokens != 0 { // rounding up errs towards the period that has ended
		call.Args = append(call.Args, "AGO", millis(min(max(o.now()-c.At, 0), MaxAge)+time.Millisecond-1))
	}
	return call
}

// A Sending is a charge on its way. It must be awaited.
type Sending struct {
	outbox *Outbox
	charge Charge
	call   *store.Call // nil for a refund that is kept without being sent
}

// Send queues a charge that its key can record. It does not block.
func (o *Outbox) Send(c Charge) Sending {
	// A full store would accept the refund, find nothing to give back, and get the whole charge later.
	if c.Tokens < 0 && c.Name != "" && o.isRefused(o.sumOf(c).id()) {
		o.keepCharge(c, errBehindCharge)
		return Sending{}
	}
	call := o.chargeCommand(c, c.Tokens)
	call.Keep = c.SendBy == 0 // else it is not sent if it is still queued when its window ends
	if c.kept != nil {
		call.Admission = store.Always
	} else if c.Name != "" {
		call.Admission = store.IfClosed
	}
	call.Start()
	return Sending{o, c, call}
}

// Await passes the store's reply to read, unless there is an error or the charge's window ends
// first. After an error the charge is kept, or is reported as dropped.
func (s Sending) Await(deadline time.Duration, read Reader) error {
	o, c, call := s.outbox, s.charge, s.call
	if call == nil {
		return errBehindCharge
	}
	lifetime := o.config.Lifetime
	ctx := lifetime
	if c.SendBy != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, o.config.Epoch.Add(c.SendBy))
		defer cancel()
	}
	integers, err := o.wait(ctx, call, deadline)
	if c.Tokens < 0 && c.Policy == "" {
		o.config.Refunded(c)
	}
	switch {
	case call.InFlight():
		o.inBackground(func() {
			_, err := o.wait(lifetime, call, o.now()+lateReplyTimeout)
			s.accountFor(err)
		})
	case isSaturated(err):
		call.Release()
		probe := o.chargeCommand(c, 0)
		defer probe.Release()
		probe.Start()
		if integers, err = o.wait(ctx, probe, deadline); err == nil {
			read(probe, integers)
		}
		return err
	default:
		defer call.Release()
		s.accountFor(err)
	}
	switch {
	case err == nil:
		read(call, integers)
	case err == ctx.Err() && lifetime.Err() == nil:
		return nil
	}
	return err
}

// accountFor keeps or drops a charge whose call has ended with an error.
func (s Sending) accountFor(err error) {
	switch o, c := s.outbox, s.charge; {
	case err == nil || c.Name == "" || isSaturated(err):
	case s.call.Unanswered():
		o.Drop(c, errNoReply)
	case s.call.Written() && store.Permanent(err):
		o.Drop(c, err)
	default:
		o.keepCharge(c, err)
	}
}

// Handles reports whether err is a reply to a charge for which the Outbox has a remedy.
func Handles(call *store.Call, err error) bool {
	return call.Args[0] == "CL.PDEBIT" && isSaturated(err)
}

// isSaturated reports whether the store says that a key's debt is as large as it can record.
func isSaturated(err error) bool {
	return store.Replied(err, gcra.ErrQuantity.Error()) || store.Replied(err, gcra.ErrWindowQuantity.Error())
}
