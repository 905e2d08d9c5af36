package policycmd

import (
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/resp"
)

// Charge answers CL.CHARGE id policy quantity [AGO milliseconds].
func (s *Service) Charge(call Call, out *resp.Writer) error {
	c, err := s.prepared(&call, true)
	if err != nil {
		return err
	}
	e, w := s.on(&call.Key)
	checks, before := []*Check{c}, e.ChangeCount()
	v, err := s.open(w, checks)
	if err == nil {
		err = probeAll(checks)
	}
	if err != nil {
		return err
	}
	for i := range c.requests {
		c.write(i, func() {
			debit(e, &c.requests[i], s.lateQuantity(c, i, c.requests[i].Quantity, c.age), c.age, &c.decisions[i])
		})
	}
	w.counterChanges += e.ChangeCount() - before
	w.conclude(checks, &v)
	writeReply(out, &v, checks)
	return nil
}

// lateQuantity returns what the i-th limit takes of a charge for a call that was made age ago. That is
// nothing of a refund for a call from before a fresh month.
func (s *Service) lateQuantity(c *Check, i int, quantity int64, age time.Duration) int64 {
	if quantity >= 0 || age <= 0 || c.rule != nil {
		return quantity
	}
	as, _ := s.workers[c.shard].decode(c.chosenFor, c.engine) // resolve has found them sound
	if as.Missed(c.limits[i].Limit, c.engine.Now()-int64(age)) {
		return 0
	}
	return quantity
}

// probeAll reads all limits of a call, so that a key of another type fails it before any is charged.
func probeAll(checks []*Check) (err error) {
	for _, c := range checks {
		for i := range c.requests {
			if r := &c.requests[i]; c.limits[i].Concurrent {
				err = c.decidePlace(i, 0)
			} else {
				err = c.engine.Probe(&r.Key, &r.Limit, 0, &c.decisions[i])
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// debit charges a limit whose key is sound, so only a debt too large to record fails. That must not be
// free, so most of what fits is charged. It returns how much that was.
func debit(e *engine.Engine, r *engine.Request, quantity int64, age time.Duration, d *gcra.Decision) (charged int64) {
	for ; ; quantity /= 2 {
		var err error
		if age == noAge {
			err = e.Debit(&r.Key, &r.Limit, quantity, d)
		} else {
			err = e.DebitLate(&r.Key, &r.Limit, quantity, int64(age), d)
		}
		if err == nil || quantity == 0 {
			return quantity
		}
	}
}
