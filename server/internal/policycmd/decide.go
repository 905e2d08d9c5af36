package policycmd

import (
	"slices"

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
}

// Check answers CL.CHECK id policy quantity [policy quantity ...].
func (s *Service) Check(call Call, out *resp.Writer) error {
	e, w := s.on(&call.Key)
	c, v, err := s.open(e, w, call, false)
	if err == nil {
		err = w.probe(e, c, &v)
	}
	if err != nil {
		return err
	}
	if v.blocked {
		w.blocked.Add(1)
	}
	for i := range c.limits {
		l, d := &c.limits[i], &w.decisions[i]
		counts := &c.file.counters[c.shard][l.Index]
		switch {
		case v.status == statusBarred:
			if !v.blocked && i == v.decisive { // only a ban has made a limit decisive
				counts[resultBanned].Add(1)
			}
		case d.Limited && l.Shadow:
			counts[resultShadow].Add(1)
		case d.Limited:
			counts[resultRefused].Add(1)
			e.CarryOut(&c.requests[i], d)
			v.ban(e, &c.parts[l.part], l.Limit)
		case v.status == statusAllowed:
			counts[resultAllowed].Add(1)
			e.CarryOut(&c.requests[i], d)
		}
	}
	c.writeReply(out, &v, w.decisions)
	return nil
}

// ban bans the identity in a policy if the limit that has refused it says so. Of two, the longer counts.
func (v *verdict) ban(e *engine.Engine, p *part, l *policy.Limit) {
	if end := e.Now() + int64(l.Ban); l.Ban > 0 && end > p.banEnd {
		p.banEnd = end
		e.Store(p.banKey, end)
		v.retryMillis = max(v.retryMillis, l.Ban.Milliseconds())
	}
}

// Charge answers CL.CHARGE id policy quantity.
func (s *Service) Charge(call Call, out *resp.Writer) error {
	e, w := s.on(&call.Key)
	c, v, err := s.open(e, w, call, true)
	for i := 0; err == nil && i < len(c.requests); i++ { // a key of another type must fail the call before any is charged
		r := &c.requests[i]
		err = e.Probe(&r.Key, &r.Limit, 0, &w.decisions[i])
	}
	if err != nil {
		return err
	}
	for i := range c.requests {
		// Only a debt too large to record fails now. It must not be free, so most of what fits is charged.
		r := &c.requests[i]
		for e.Debit(&r.Key, &r.Limit, r.Quantity, &w.decisions[i]) != nil && r.Quantity != 0 {
			r.Quantity /= 2
		}
	}
	w.conclude(c, &v)
	c.writeReply(out, &v, w.decisions)
	return nil
}

// open prepares a call, unless that is done, and applies the identity's assignments and bans.
func (s *Service) open(e *engine.Engine, w *worker, call Call, mayRefund bool) (c *Check, v verdict, err error) {
	if c = call.Prepared; c == nil {
		c = &w.check
		if err = s.Prepare(c, &call.Key, call.Args, mayRefund); err != nil {
			return nil, v, err
		}
	}
	as, err := s.resolve(e, w, c)
	if err != nil {
		return nil, v, err
	}
	if isExempt(as) {
		c.parts, c.limits, c.requests = c.parts[:0], c.limits[:0], c.requests[:0]
	}
	if slices.ContainsFunc(c.parts, func(p part) bool { return p.unknown }) {
		w.unknown.Add(1)
	}
	return c, w.bar(e, c, as), nil
}

func isExempt(as policy.Assignments) bool {
	return as.Find(policy.ExemptSubject) != nil && as.Find(policy.BlockSubject) == nil
}

// bar begins a verdict with the block and the bans, and makes room for the decisions.
func (w *worker) bar(e *engine.Engine, c *Check, as policy.Assignments) (v verdict) {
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
	for _, a := range as { // a lasting block outlasts a temporary one that lies over it
		if string(a.Subject) == policy.BlockSubject {
			v.status, v.blocked = statusBarred, true
			v.retryMillis = max(v.retryMillis, untilEnd(e, a))
		}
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
		passes = passes && (!d.Limited || c.limits[i].Shadow)
	}
	for i := range c.requests {
		if !passes || c.parts[c.limits[i].part].quantity == 0 {
			e.Refuse(&c.requests[i], &w.decisions[i])
		}
	}
	w.conclude(c, v)
	return nil
}

// conclude adds to a verdict the decisions of the limits that are no shadows.
func (w *worker) conclude(c *Check, v *verdict) {
	enforced := w.decisions
	if slices.ContainsFunc(c.limits, func(l chosen) bool { return l.Shadow }) {
		w.enforced = w.enforced[:0]
		for i := range c.limits {
			if !c.limits[i].Shadow {
				w.enforced = append(w.enforced, w.decisions[i])
			}
		}
		enforced = w.enforced
	}
	if len(enforced) == 0 {
		return
	}
	index, wait := gcra.Decisive(enforced)
	if enforced[index].Limited {
		if v.status = max(v.status, statusOverLimit); wait < 0 {
			wait = never
		}
		v.retryMillis = max(v.retryMillis, wait)
	}
	if v.status == statusBarred {
		return
	}
	for i := 0; i <= index; i++ { // from an index among the enforced limits to one among all
		if c.limits[i].Shadow {
			index++
		}
	}
	v.decisive = index
}

// retryAfter returns the wait as replies have it.
func (v *verdict) retryAfter() int64 {
	if v.status == statusAllowed || v.retryMillis == never {
		return -1
	}
	return v.retryMillis
}

// writeReply appends [status, decisive, retry_after_ms, limits]. It uses the quick encoders of
// CL.MTHROTTLE, and then overwrites the bytes in which its reply differs.
func (c *Check) writeReply(out *resp.Writer, v *verdict, decisions []gcra.Decision) {
	b := resp.AppendThrottleAll(out.Buf, false, v.decisive, v.retryAfter(), len(c.limits))
	b[len(out.Buf)+len("*4\r\n:")] = '0' + byte(v.status)
	for i := range c.limits {
		l, d := &c.limits[i], &decisions[i]
		b = append(append(b, "*11\r\n"...), l.Reply...)
		head := len(b)
		b = resp.AppendThrottle(b, d.Limited, d.Limit, d.Remaining, d.RetryAfter, d.ResetAfter)
		b[head], b[head+1] = ':', digit(l.Shadow) // in place of *5
		b = append(b, ':', digit(l.assigned), '\r', '\n')
	}
	out.Buf = b
}

func digit(is bool) byte {
	if is {
		return '1'
	}
	return '0'
}
