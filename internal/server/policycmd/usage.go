package policycmd

import (
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/resp"
)

// Usage answers CL.USAGE id [policy ...]. It changes nothing, but shows the usage where the caller's next call will move it.
func (s *Service) Usage(call Call, out *resp.Writer) error {
	e, w := s.on(&call.Key)
	as, parts, err := s.openEach(e, w, call)
	if err != nil {
		return err
	}
	e.Treat(engine.Supposed, func() {
		changes := e.ChangeCount()
		for i := 0; err == nil && i < len(parts); i++ {
			as, err = s.catchUpPolicies(w, as, parts[i])
		}
		if e.ChangeCount() != changes {
			call.Tally = nil // it has the tickets under their former counters
		}
		if err == nil {
			err = s.writeUsage(out, e, w, parts, as, &call)
		}
	})
	return err
}

func (s *Service) writeUsage(out *resp.Writer, e *engine.Engine, w *worker, parts []part, as policy.Assignments, call *Call) error {
	withNotes, as := as, as.WithoutNotes()
	valueOf := func(subject string) string {
		if a := as.Find(subject); a != nil {
			return string(a.Value)
		}
		return ""
	}
	out.Map(6)
	writeText(out, "plan", valueOf(policy.PlanSubject))
	writeInt(out, "blocked", flag(as.Find(policy.BlockSubject) != nil))
	writeInt(out, "exempt", flag(isExempt(as)))
	out.BulkString("assignments")
	out.Array(len(as))
	for i := range as {
		w.writeAssignment(out, e, as, i)
	}
	out.BulkString("policies")
	out.Array(len(parts))
	for _, p := range parts {
		if err := s.writePolicy(out, e, w, p, withNotes, call); err != nil {
			return err
		}
	}
	writeText(out, "cycle", valueOf(policy.CycleSubject))
	return nil
}

// openEach begins CL.USAGE or CL.RESET in the worker's Check. It returns the identity's assignments,
// which stay valid, and a part for each policy that the call names, or for all if it names none.
func (s *Service) openEach(e *engine.Engine, w *worker, call Call) (as policy.Assignments, parts []part, err error) {
	c := &w.check
	s.begin(c, s.current.Load(), call.Key.DB, call.Args[1])
	for _, word := range call.Args[2:] {
		if err := s.addPart(c, word, 1); err != nil {
			return nil, nil, err
		}
	}
	parts = slices.Clone(c.parts)
	for i := 0; len(c.parts) == 0 && i < len(c.file.Policies); i++ {
		parts = append(parts, part{policy: c.file.Policies[i], quantity: 1})
	}
	as, err = readAssignments(e, &c.key)
	return as, parts, err
}

// canApply reports whether this node knows what an assignment names.
func (w *worker) canApply(a limitstate.Assignment, as policy.Assignments) bool {
	set := w.check.file.Set
	kind, policyName, name := policy.Describe(a.Subject)
	switch p := set.Policy(policyName); kind {
	case "plan":
		return set.HasPlan(a.Value)
	case "cycle":
		_, err := policy.ParseCycle(string(a.Value))
		return err == nil
	case "limit":
		return p != nil && w.resolver.Override(p, nil, name, a.Value) != nil
	case "extra":
		if p == nil {
			return false
		}
		l := w.resolver.InForce(set, p, name, as, w.shard.Engine().Now())
		return l != nil && l.Rule.Window
	}
	return kind != ""
}

func (w *worker) writeAssignment(out *resp.Writer, e *engine.Engine, as policy.Assignments, i int) {
	a, state := as[i], "active"
	kind, policyName, limit := policy.Describe(a.Subject)
	account := policy.Account{Resolver: &w.resolver, Set: w.check.file.Set, Now: e.Now()}
	if as.IsCovered(i) {
		state = "covered"
	} else if !w.canApply(a, as) {
		state = "unknown"
	} else if account.IsSuspended(&a, as) {
		state = "suspended"
	}
	isTemporary := a.EndMillis != limitstate.Lasting
	out.Map(8)
	writeText(out, "kind", kind)
	writeText(out, "policy", string(policyName))
	writeText(out, "limit", string(limit))
	writeText(out, "value", string(policy.ShownValue(a)))
	writeIntIf(out, "ends_at", (a.EndMillis-1)/1000+1, isTemporary)
	writeIntIf(out, "ends_in_ms", untilEnd(e, a), isTemporary)
	writeText(out, "state", state)
	writeText(out, "warning", account.Warning(&a, as))
}

// writePolicy describes how a call that costs 1 would fare in one policy.
func (s *Service) writePolicy(out *resp.Writer, e *engine.Engine, w *worker, p part, as policy.Assignments, call *Call) error {
	c := &w.check
	c.parts, c.engine = append(c.parts[:0], p), e
	if err := s.choose(c, &w.resolver, as); err != nil {
		return err
	}
	v := verdict{decisive: -1}
	w.decisions = slices.Grow(w.decisions[:0], len(c.limits))
	c.first, c.decisions = 0, w.decisions[:len(c.limits)]
	v.bar(c)
	if err := w.probe([]*Check{c}, &v); err != nil {
		return err
	}
	banEnd := c.parts[0].banEnd
	var planFrom, refusedBy, decisive string
	switch {
	case isExempt(as):
		v = verdict{decisive: -1}
	case v.blocked:
		refusedBy = "block"
	case banEnd != 0:
		refusedBy = "ban"
	case v.status == statusOverLimit:
		refusedBy = "limit"
	}
	if v.decisive >= 0 {
		decisive = c.limits[v.decisive].Name
	}
	choice := w.resolver.Choose(c.file.Set, p.policy, p.plan, as, e.Now())
	if choice.Plan != nil {
		if planFrom = "call"; choice.PlanAssigned {
			planFrom = "assignment"
		}
	}
	out.Map(9)
	writeText(out, "policy", p.policy.Name)
	writeText(out, "plan", notation.Lower(string(choice.Plan)))
	writeText(out, "plan_from", planFrom)
	writeInt(out, "status", int64(v.status))
	writeText(out, "refused_by", refusedBy)
	writeText(out, "decisive", decisive)
	writeInt(out, "retry_after_ms", v.retryAfter())
	writeIntIf(out, "ban_ends_in_ms", c.parts[0].banMillisLeft(e), banEnd != 0)
	out.BulkString("limits")
	out.Array(len(c.limits))
	for i, l := range c.limits {
		r := &c.requests[i]
		standing, err := standingOf(e, r, l.Concurrent)
		if err != nil {
			return err
		}
		used := usedOf(standing)
		if l.Rule.Unlimited {
			standing.Limit, standing.Remaining, c.decisions[i].RetryAfter = -1, -1, -1
		}
		hasFreshMonth := policy.Account{Now: e.Now()}.HasFreshMonth(as, l.Limit)
		out.Map(13 + int(flag(hasFreshMonth)))
		writeText(out, "name", l.Name)
		writeText(out, "rule", l.Rule.String())
		writeText(out, "rule_from", ruleSource(l.Limit))
		writeInt(out, "shadow", flag(l.Shadow))
		writeInt(out, "limit", standing.Limit)
		writeInt(out, "used", used)
		writeInt(out, "remaining", standing.Remaining)
		writeInt(out, "retry_after_ms", c.decisions[i].RetryAfter)
		writeInt(out, "reset_after_ms", millisOf(standing.FullNanos))
		writeInt(out, "extra", l.Extra)
		writeInt(out, "unlimited", flag(l.Rule.Unlimited))
		if used > 0 && !l.Concurrent { // each place is a reservation
			used = min(used, s.reserved(call, c, i))
		}
		writeInt(out, "reserved", used)
		writeIntIf(out, "lease_ms", l.Lease.Milliseconds(), l.Concurrent)
		if hasFreshMonth {
			writeInt(out, "fresh_month", 1)
		}
	}
	return nil
}

func usedOf(s gcra.Standing) int64 { return s.Limit - s.Remaining + s.Owed }

func ruleSource(l *policy.Limit) string {
	switch {
	case l.IsOverride:
		return "override"
	case l.Plan != "":
		return "plan"
	}
	return "policy"
}

// writeText writes a field of a map, which is nil if the text is empty.
func writeText(out *resp.Writer, field, text string) {
	if out.BulkString(field); text == "" {
		out.Null()
	} else {
		out.BulkString(text)
	}
}

func writeInt(out *resp.Writer, field string, n int64) { writeIntIf(out, field, n, true) }

func writeIntIf(out *resp.Writer, field string, n int64, has bool) {
	if out.BulkString(field); has {
		out.Int(n)
	} else {
		out.Null()
	}
}
