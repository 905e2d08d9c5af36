package policycmd

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/resp"
)

// The first element of the reply to CL.CHECK and CL.CHARGE.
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
	decisive    int   // index of the limit to report, or -1
	retryMillis int64 // 0 if the call is allowed; may be never
	blocked     bool
}

// A Call is a command on an identity.
type Call struct {
	Key      engine.Key // any key with the database and the shard of the identity's keys
	Args     [][]byte
	Prepared *Check // nil unless Prepare has been called for it
	Client   Client
}

// Check answers CL.CHECK id policy quantity [policy quantity ...].
func (s *Service) Check(call Call, out *resp.Writer) error {
	e, w := s.on(&call.Key)
	before := e.ChangeCount()
	c, v, err := s.open(e, w, &call, false)
	switch {
	case err != nil:
	case c.isUsual && v.status == statusAllowed:
		err = checkUsual(e, c, &v, out)
	default:
		err = s.checkEach(e, w, c, &v, out)
	}
	w.counterChanges += e.ChangeCount() - before
	return err
}

// checkUsual decides a call whose limits all count alike, which the engine does in one go.
func checkUsual(e *engine.Engine, c *Check, v *verdict, out *resp.Writer) error {
	decisions, err := e.ThrottleAll(c.requests)
	if err != nil {
		return err
	}
	v.decisive = v.add(decisions)
	counts := c.file.counters[c.shard]
	for i := range c.limits {
		if l := &c.limits[i]; v.status == statusAllowed {
			counts[l.Index][resultAllowed].Add(1)
		} else if decisions[i].Limited {
			counts[l.Index][resultRefused].Add(1)
			v.ban(e, &c.parts[l.part], l)
		}
	}
	c.writeReply(out, v, decisions)
	return nil
}

// checkEach decides any call, limit by limit.
func (s *Service) checkEach(e *engine.Engine, w *worker, c *Check, v *verdict, out *resp.Writer) error {
	if err := w.probe(e, c, v); err != nil {
		return err
	}
	if v.status == statusBarred {
		s.countBarred(e, w, c, v)
		c.writeReply(out, v, w.decisions)
		return nil
	}
	for i := range c.limits {
		l, r, d := &c.limits[i], &c.requests[i], &w.decisions[i]
		counts := &c.file.counters[c.shard][l.Index]
		switch {
		case !d.Limited:
			if v.status == statusAllowed {
				counts[resultAllowed].Add(1)
				e.CarryOut(r, d)
			}
		case l.Rule.Unlimited: // more is used than its count can say
			if v.status == statusAllowed {
				counts[resultAllowed].Add(1)
				debit(e, r, c.parts[l.part].quantity, noAge, d)
			}
		case l.Shadow:
			counts[resultShadow].Add(1)
			s.rank(e, c, ":", l.Policy, ":", l.Name, policy.ShadowSuffix)
		default:
			counts[resultRefused].Add(1)
			e.CarryOut(r, d)
			v.ban(e, &c.parts[l.part], l)
		}
	}
	c.writeReply(out, v, w.decisions)
	return nil
}

// countBarred counts a call that a block or a ban has refused.
func (s *Service) countBarred(e *engine.Engine, w *worker, c *Check, v *verdict) {
	if v.blocked {
		w.blocked.Add(1)
		s.rank(e, c, policy.BlockedSuffix)
		return
	}
	if v.decisive >= 0 {
		c.file.counters[c.shard][c.limits[v.decisive].Index][resultBanned].Add(1)
	}
	for i := range c.parts {
		if p := &c.parts[i]; p.banEnd != 0 {
			e.RankRefusal(&p.banKey)
		}
	}
}

// rank counts a refusal for CL.TOP, under the identity's prefix and a suffix in pieces.
func (s *Service) rank(e *engine.Engine, c *Check, suffix ...string) {
	start := len(c.keyBytes)
	c.keyBytes = append(c.keyBytes, c.key.Bytes...)
	for _, piece := range suffix {
		c.keyBytes = append(c.keyBytes, piece...)
	}
	key := s.shards.Key(c.key.DB, c.keyBytes[start:])
	e.RankRefusal(&key)
}

// ban bans the identity in a policy if the limit that has refused it says so, unless the call only looks.
// Of two bans, the longer counts.
func (v *verdict) ban(e *engine.Engine, p *part, l *chosen) {
	if l.Ban == 0 || p.quantity == 0 {
		return
	}
	l.startsBan = true
	if end := e.Now() + int64(l.Ban); end > p.banEnd {
		p.banEnd = end
		e.Store(p.banKey, end)
		v.retryMillis = max(v.retryMillis, l.Ban.Milliseconds())
	}
}

// Charge answers CL.CHARGE id policy quantity [AGO milliseconds].
func (s *Service) Charge(call Call, out *resp.Writer) error {
	e, w := s.on(&call.Key)
	before := e.ChangeCount()
	c, v, err := s.open(e, w, &call, true)
	for i := 0; err == nil && i < len(c.requests); i++ { // a key of another type must fail the call before any is charged
		r := &c.requests[i]
		err = e.Probe(&r.Key, &r.Limit, 0, &w.decisions[i])
	}
	if err != nil {
		return err
	}
	for i := range c.requests {
		debit(e, &c.requests[i], c.requests[i].Quantity, c.age, &w.decisions[i])
	}
	w.counterChanges += e.ChangeCount() - before
	w.conclude(c, &v)
	c.writeReply(out, &v, w.decisions)
	return nil
}

// debit charges a limit whose key is sound, so only a debt too large to record fails. That must not be
// free, so most of what fits is charged.
func debit(e *engine.Engine, r *engine.Request, quantity int64, age time.Duration, d *gcra.Decision) {
	for ; ; quantity /= 2 {
		var err error
		if age == noAge {
			err = e.Debit(&r.Key, &r.Limit, quantity, d)
		} else {
			err = e.DebitLate(&r.Key, &r.Limit, quantity, int64(age), d)
		}
		if err == nil || quantity == 0 {
			return
		}
	}
}

// open prepares a call, unless that is done, and applies the identity's assignments and bans.
func (s *Service) open(e *engine.Engine, w *worker, call *Call, isCharge bool) (c *Check, v verdict, err error) {
	if c = call.Prepared; c == nil {
		c = &w.check
		if err = s.Prepare(c, call.Key.DB, call.Args, isCharge); err != nil {
			return nil, v, err
		}
	}
	if err = s.resolve(e, w, c); err != nil {
		return nil, v, err
	}
	if c.isExempt {
		c.parts, c.limits, c.requests, c.isUsual = c.parts[:0], c.limits[:0], c.requests[:0], false
	} else if c.hasUnknown {
		w.unknown.Add(1)
	}
	w.noteSuffixes(e, c)
	return c, w.bar(e, c), nil
}

func isExempt(as policy.Assignments) bool {
	return as.Find(policy.ExemptSubject) != nil && as.Find(policy.BlockSubject) == nil
}

// bar begins a verdict with the block and the bans, and makes room for the decisions.
func (w *worker) bar(e *engine.Engine, c *Check) (v verdict) {
	w.decisions = slices.Grow(w.decisions[:0], len(c.limits))[:len(c.limits)]
	v.decisive = -1
	for i := range c.parts {
		p := &c.parts[i]
		if p.policy.BanSuffix == "" {
			continue
		}
		if end, isBanned := e.Touch(p.banKey); isBanned {
			p.banEnd, v.status = end, statusBarred
			if wait := p.banMillisLeft(e); wait > v.retryMillis {
				v.retryMillis, v.decisive = wait, c.banningLimit(i)
			}
		}
	}
	if c.blockEndMillis != 0 {
		v.status, v.blocked = statusBarred, true
		v.retryMillis = max(v.retryMillis, untilEnd(e, limitstate.Assignment{EndMillis: c.blockEndMillis}))
	}
	return v
}

// banMillisLeft returns for how long a ban goes on, rounded up.
func (p *part) banMillisLeft(e *engine.Engine) int64 { return (p.banEnd-e.Now()-1)/nanosPerMilli + 1 }

// untilEnd returns the milliseconds for which an assignment goes on, or never.
func untilEnd(e *engine.Engine, a limitstate.Assignment) int64 {
	if a.EndMillis == limitstate.Lasting {
		return never
	}
	return a.EndMillis - nowMillis(e)
}

// banningLimit returns the index of a part's first limit with a ban, or -1 if its plan has none.
func (c *Check) banningLimit(part int) int {
	return slices.IndexFunc(c.limits, func(l chosen) bool { return l.part == part && l.Ban > 0 })
}

// probe decides on all limits of a call, completes the verdict, and stores nothing. A quantity of 0
// is refused where one of 1 would be.
func (w *worker) probe(e *engine.Engine, c *Check, v *verdict) error {
	passes := v.status == statusAllowed
	for i := range c.requests {
		r, d := &c.requests[i], &w.decisions[i]
		r.Quantity = max(1, r.Quantity)
		if err := e.Decide(r, d); err != nil {
			return err
		}
		passes = passes && (!d.Limited || c.limits[i].NeverRefuses)
	}
	for i := range c.requests {
		if !passes || c.parts[c.limits[i].part].quantity == 0 {
			e.Refuse(&c.requests[i], &w.decisions[i])
		}
	}
	w.conclude(c, v)
	return nil
}

// conclude adds to a verdict the decisions of the limits that can refuse.
func (w *worker) conclude(c *Check, v *verdict) {
	enforced := w.decisions
	if slices.ContainsFunc(c.limits, func(l chosen) bool { return l.NeverRefuses }) {
		w.enforced = w.enforced[:0]
		for i := range c.limits {
			if !c.limits[i].NeverRefuses {
				w.enforced = append(w.enforced, w.decisions[i])
			}
		}
		enforced = w.enforced
	}
	if len(enforced) == 0 {
		return
	}
	index := v.add(enforced)
	if v.status == statusBarred {
		return
	}
	for i := 0; i <= index; i++ { // from an index among the enforced limits to one among all
		if c.limits[i].NeverRefuses {
			index++
		}
	}
	v.decisive = index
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
