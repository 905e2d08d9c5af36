package policycmd

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/server/argv"
)

// This file gives a limit on requests in flight the steps that the engine has for any other. A place
// is a permit, whose holder is a ticket.

func errConcurrent(p *policy.Policy) error {
	return argv.ReplyError("ERR the policy '" + p.Name + "' limits requests in flight: take a place with CL.RESERVE, and free it with CL.SETTLE")
}

// holder returns the id under which the call has its places, or nil if it has no ticket.
func (c *Check) holder() []byte {
	if c.whole == nil || c.whole.verb == MCheck {
		return nil
	}
	return c.whole.ticket.name[:]
}

// hasPlace reports whether the call's ticket has a place in the i-th limit.
func (c *Check) hasPlace(i int) bool {
	id := c.holder()
	return id != nil && limitstate.HasPermit(c.engine.PeekString(&c.requests[i].Key), c.engine.Now(), id)
}

// decidePlace is engine.Decide for the i-th limit, with a quantity of 1 or 0. A ticket that has a place
// keeps it, however far the limit was lowered.
func (c *Check) decidePlace(i int, quantity int64) error {
	r, d := &c.requests[i], &c.decisions[i]
	s, err := c.engine.PermitStanding(&r.Key, r.Limit.Count)
	*d = gcra.Decision{Limit: s.Limit, Remaining: s.Remaining, RetryAfter: -1, ResetAfter: millisOf(s.FullNanos)}
	switch {
	case err != nil || quantity == 0:
		return err
	case c.hasPlace(i):
	case s.Remaining > 0:
		d.Remaining--
	default:
		if d.Limited, d.RetryNanos = true, s.NextNanos; s.NextNanos > 0 {
			d.RetryAfter = millisOf(s.NextNanos)
		}
		return nil
	}
	d.Write, d.ResetAfter = gcra.Store, max(d.ResetAfter, c.limits[i].Lease.Milliseconds())
	return nil
}

// carryOutPlace is engine.CarryOut for the i-th limit, which decidePlace has found sound.
func (c *Check) carryOutPlace(i int) {
	if r, d := &c.requests[i], &c.decisions[i]; d.Limited || d.Write == gcra.Store {
		_, _ = c.engine.Acquire(&r.Key, r.Limit.Count, c.limits[i].Lease.Milliseconds(), c.holder())
	}
}

// standingOf is engine.Standing for a limit of either kind.
func standingOf(e *engine.Engine, r *engine.Request, isConcurrent bool) (gcra.Standing, error) {
	if isConcurrent {
		return e.PermitStanding(&r.Key, r.Limit.Count)
	}
	s, _, err := e.Standing(&r.Key, &r.Limit)
	return s, err
}

func millisOf(nanos uint64) int64 { return int64((nanos + nanosPerMilli - 1) / nanosPerMilli) }
