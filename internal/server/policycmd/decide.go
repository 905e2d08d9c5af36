package policycmd

import (
	"bytes"
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/resp"
)

// The first element of the reply to CL.CHECK and its kin.
const (
	statusAllowed = iota
	statusOverLimit
	statusBarred // blocked or banned
)

// never is the wait of a call for which waiting cannot help.
const never = limitstate.Lasting

// A verdict is what the limits, bans and block make of a call together.
type verdict struct {
	status      int
	decisive    int   // index of the limit to report among all of the call, or -1
	retryMillis int64 // 0 if the call is allowed; may be never
	banMillis   int64 // of the longest ban that was there before the call
	blocked     bool
}

// A Call is a command on an identity, or one of triples.
type Call struct {
	Key      engine.Key // any key with the database and the shard of the first caller's keys
	Args     [][]byte
	Prepared *Check // nil unless Prepare or PrepareTriples has been called for it
	Client   Client
	// SlotMoves says that the identity's hash slot moves key by key, so that another node may have tickets
	// that name it.
	SlotMoves bool
	// Tally, unless nil, has taken all its steps for this CL.USAGE.
	Tally *Tally
}

// Check answers CL.CHECK id policy quantity [policy quantity ...] [NOBAN].
func (s *Service) Check(call Call, out *resp.Writer) error {
	c, err := s.prepared(&call, false)
	if err != nil {
		return err
	}
	return s.CheckPrepared(c, out)
}

// CheckPrepared is Check for a call that Prepare has accepted.
func (s *Service) CheckPrepared(c *Check, out *resp.Writer) (err error) {
	w, checks, v := &s.workers[c.shard], []*Check{c}, verdict{}
	e := w.shard.Engine()
	before := e.ChangeCount()
	isPlain := s.IsPlain(c)
	if isPlain {
		err = c.decideUsual(&v, engine.StopAtSiblings) // open would find nothing else to do
	}
	if !isPlain || err == engine.ErrSibling {
		if v, err = s.open(w, checks); err == nil {
			err = s.decide(w, checks, &v)
		}
	}
	if w.counterChanges += e.ChangeCount() - before; err == nil {
		writeReply(out, &v, checks)
	}
	return err
}

// decide takes the tokens of a call from all its limits or from none, and completes the verdict.
func (s *Service) decide(w *worker, checks []*Check, v *verdict) error {
	if c := checks[0]; len(checks) == 1 && c.isUsual && v.status == statusAllowed {
		return c.decideUsual(v, engine.IgnoreSiblings)
	}
	if err := w.probe(checks, v); err != nil {
		return err
	}
	if v.status == statusAllowed && !findRoom(checks) {
		return engine.ErrNoRoom
	}
	w.shard.Engine().CountCall(v.status != statusAllowed)
	if v.status == statusBarred {
		s.countBarred(w, checks, v)
		return nil
	}
	for _, c := range checks {
		s.carryOut(c, v)
	}
	return nil
}

// decideUsual decides a call whose limits all count alike, which the engine does in one go.
func (c *Check) decideUsual(v *verdict, siblings engine.SiblingMode) (err error) {
	if c.decisions, err = c.engine.ThrottleCounters(c.requests, siblings); err != nil {
		return err
	}
	v.decisive = v.add(c.decisions)
	for i := range c.limits {
		if l := &c.limits[i]; v.status == statusAllowed {
			c.count(l, resultAllowed)
		} else if c.decisions[i].Limited {
			c.count(l, resultRefused)
			v.ban(c, l)
		}
	}
	return nil
}

// carryOut stores and counts what probe has decided. Afterwards, a limit whose decision says Store has
// taken its request's quantity.
func (s *Service) carryOut(c *Check, v *verdict) {
	for i := range c.limits {
		switch l, r, d := &c.limits[i], &c.requests[i], &c.decisions[i]; {
		case !d.Limited:
			if v.status == statusAllowed {
				c.count(l, resultAllowed)
				c.write(i, func() { c.carryOut(i) })
			}
		case l.Rule.Unlimited: // more is used than its count can say
			if v.status == statusAllowed {
				if c.count(l, resultAllowed); !l.Concurrent {
					c.write(i, func() { r.Quantity = debit(c.engine, r, c.parts[l.part].quantity, noAge, d) })
				}
			}
		case l.Shadow:
			c.count(l, resultShadow)
			s.rank(c, ":", l.Policy, ":", l.Name, policy.ShadowSuffix)
			if v.status == statusAllowed {
				c.write(i, func() { c.countBeyondLimit(i) })
			}
		default:
			c.count(l, resultRefused)
			c.carryOut(i)
			v.ban(c, l)
		}
	}
}

// countBeyondLimit charges a shadow limit for a call that it would have refused, if it is a fixed window,
// whose excess ends with its period. The other kinds would carry a debt forward, and then report calls
// that an enforced limit lets pass. The decision keeps the wait that the call would have been told.
func (c *Check) countBeyondLimit(i int) {
	r, d, quantity := &c.requests[i], &c.decisions[i], c.parts[c.limits[i].part].quantity
	if r.Limit.Window && r.Limit.Kind == gcra.Fixed && quantity > 0 {
		wait := d.RetryAfter
		r.Quantity = debit(c.engine, r, quantity, noAge, d)
		d.Limited, d.RetryAfter = true, wait
	}
}

// decide, refuse and carryOut are the engine's steps for the i-th limit, of either kind.
func (c *Check) decide(i int) error {
	if c.limits[i].Concurrent {
		return c.decidePlace(i, 1)
	}
	return c.engine.Decide(&c.requests[i], &c.decisions[i])
}

func (c *Check) refuse(i int) {
	if !c.limits[i].Concurrent {
		c.engine.Refuse(&c.requests[i], &c.decisions[i])
	} else if !c.decisions[i].Limited {
		_ = c.decidePlace(i, 0) // decide has found the key sound
	}
}

func (c *Check) carryOut(i int) {
	if c.limits[i].Concurrent {
		c.carryOutPlace(i)
	} else {
		c.engine.CarryOut(&c.requests[i], &c.decisions[i])
	}
}

// countBarred counts a call that blocks or bans have refused.
func (s *Service) countBarred(w *worker, checks []*Check, v *verdict) {
	w.shard.Engine().CountRefusal()
	if v.blocked {
		w.blocked.Add(1)
	}
	for i, c := range checks {
		sameCaller := func(other *Check) bool { return bytes.Equal(other.key.Bytes, c.key.Bytes) }
		if c.blockEndMillis != 0 && !slices.ContainsFunc(checks[:i], sameCaller) {
			s.rank(c, policy.BlockedSuffix)
		}
		if v.blocked {
			continue
		}
		if own := v.decisive - c.first; 0 <= own && own < len(c.limits) {
			c.count(&c.limits[own], resultBanned)
		}
		for j := range c.parts {
			if p := &c.parts[j]; p.banEnd != 0 {
				c.engine.RankRefusal(&p.banKey)
			}
		}
	}
}

// rank counts a refusal for CL.TOP, under the identity's prefix and a suffix in pieces.
func (s *Service) rank(c *Check, suffix ...string) {
	start := len(c.keyBytes)
	c.keyBytes = append(c.keyBytes, c.key.Bytes...)
	for _, piece := range suffix {
		c.keyBytes = append(c.keyBytes, piece...)
	}
	key := s.shards.Key(c.key.DB, c.keyBytes[start:])
	c.engine.RankRefusal(&key)
}

// ban bans the identity in a policy if the limit that has refused it says so, unless the call only looks
// or says NOBAN. Of two bans, the longer counts. One that a full server has no room for is cut to a short one, or left out.
func (v *verdict) ban(c *Check, l *chosen) {
	e, p := c.engine, &c.parts[l.part]
	if l.Ban == 0 || p.quantity == 0 || c.noBan {
		return
	}
	for _, length := range [...]time.Duration{l.Ban, min(l.Ban, engine.ShortLife)} {
		l.newBanMillis = length.Milliseconds()
		end := e.Now() + int64(length)
		if end <= p.banEnd {
			return
		}
		if e.Treat(engine.Optional, func() { e.StoreLeveled(p.banKey, end, levelOfBan(length)) }) {
			p.banEnd, v.retryMillis = end, max(v.retryMillis, length.Milliseconds())
			return
		}
	}
	l.newBanMillis = 0
}

func levelOfBan(length time.Duration) eviction.Level {
	if length <= engine.ShortLife {
		return eviction.Half | eviction.Short
	}
	return eviction.Half
}

// probe decides on all limits of a call, completes the verdict, and stores nothing. In a policy, a
// quantity of 0 is refused where one of 1 would be.
func (w *worker) probe(checks []*Check, v *verdict) error {
	passes := v.status == statusAllowed
	for _, c := range checks {
		for i := range c.requests {
			if r := &c.requests[i]; c.rule == nil {
				r.Quantity = max(1, r.Quantity)
			}
			if err := c.decide(i); err != nil {
				return err
			}
			passes = passes && (!c.decisions[i].Limited || c.limits[i].NeverRefuses)
		}
	}
	for _, c := range checks {
		for i := range c.requests {
			if !passes || c.parts[c.limits[i].part].quantity == 0 {
				c.refuse(i)
			}
		}
	}
	w.conclude(checks, v)
	return nil
}

// conclude adds to a verdict the decisions of the limits that can refuse.
func (w *worker) conclude(checks []*Check, v *verdict) {
	// A concurrency slot says nothing about a caller's quota, so it is reported only if it refuses, or is all there is.
	if w.collectEnforced(checks, false); len(w.enforced) == 0 {
		w.collectEnforced(checks, true)
	}
	if len(w.enforced) == 0 {
		return
	}
	if index := v.add(w.enforced); v.status != statusBarred {
		v.decisive = w.indexes[index]
	}
}

// collectEnforced lists the decisions of the limits that can refuse. Those that have granted a concurrency
// slot are among them only if withSlots is true.
func (w *worker) collectEnforced(checks []*Check, withSlots bool) {
	w.enforced, w.indexes = w.enforced[:0], w.indexes[:0]
	for _, c := range checks {
		for i := range c.limits {
			hasGrantedSlot := c.limits[i].Concurrent && !c.decisions[i].Limited
			if !c.limits[i].NeverRefuses && (withSlots || !hasGrantedSlot) {
				w.enforced, w.indexes = append(w.enforced, c.decisions[i]), append(w.indexes, c.first+i)
			}
		}
	}
}

// add takes into account the decisions of limits that can refuse, and returns the decisive one's index.
func (v *verdict) add(decisions []gcra.Decision) (index int) {
	index, wait := gcra.Decisive(decisions)
	if decisions[index].Limited {
		if v.status = max(v.status, statusOverLimit); wait < 0 {
			wait = never
		}
		v.retryMillis = max(v.retryMillis, wait)
	}
	return index
}

// retryAfter returns the wait as replies have it.
func (v *verdict) retryAfter() int64 {
	if v.status == statusAllowed || v.retryMillis == never {
		return -1
	}
	return v.retryMillis
}
