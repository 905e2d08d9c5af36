package policycmd

import (
	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/internal/notation"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/resp"
)

// Usage answers CL.USAGE id [policy ...]. It changes nothing.
func (s *Service) Usage(call Call, out *resp.Writer) error {
	e, w := s.on(&call.Key)
	as, parts, err := s.openEach(e, w, call)
	if err != nil {
		return err
	}
	var plan []byte
	if a := as.Find(policy.PlanSubject); a != nil {
		plan = a.Value
	}
	out.Map(5)
	writeText(out, "plan", string(plan))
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
		if err := s.writePolicy(out, e, w, p, as); err != nil {
			return err
		}
	}
	return nil
}

var kindNames = map[string]string{policy.PlanSubject: "plan", policy.BlockSubject: "block", policy.ExemptSubject: "exempt"}

func (w *worker) writeAssignment(out *resp.Writer, e *engine.Engine, as policy.Assignments, i int) {
	a, set := as[i], w.check.file
	kind, state := kindNames[string(a.Subject)], "active"
	policyName, limit, isOverride := policy.Overridden(a.Subject)
	isKnown := kind != "" && (kind != "plan" || set.HasPlan(a.Value))
	if isOverride {
		p := set.Policy(policyName)
		kind, isKnown = "limit", p != nil && w.resolver.Override(p, nil, limit, a.Value) != nil
	}
	if as.IsCovered(i) {
		state = "covered"
	} else if !isKnown {
		state = "unknown"
	}
	isTemporary := a.EndMillis != limitstate.Lasting
	out.Map(7)
	writeText(out, "kind", kind)
	writeText(out, "policy", string(policyName))
	writeText(out, "limit", string(limit))
	writeText(out, "value", string(a.Value))
	writeIntIf(out, "ends_at", (a.EndMillis-1)/1000+1, isTemporary)
	writeIntIf(out, "ends_in_ms", untilEnd(e, a), isTemporary)
	writeText(out, "state", state)
}

// writePolicy describes how a call that costs 1 would fare in one policy.
func (s *Service) writePolicy(out *resp.Writer, e *engine.Engine, w *worker, p part, as policy.Assignments) error {
	c := &w.check
	c.parts = append(c.parts[:0], p)
	if err := s.choose(c, &w.resolver, as); err != nil {
		return err
	}
	v := w.bar(e, c, as)
	if err := w.probe(e, c, &v); err != nil {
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
	choice := w.resolver.Choose(c.file.Set, p.policy, p.plan, as)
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
		standing, _, err := e.Standing(&r.Key, &r.Limit)
		if err != nil {
			return err
		}
		out.Map(9)
		writeText(out, "name", l.Name)
		writeText(out, "rule", l.Rule.String())
		writeText(out, "rule_from", ruleSource(l.Limit))
		writeInt(out, "shadow", flag(l.Shadow))
		writeInt(out, "limit", standing.Limit)
		writeInt(out, "used", standing.Limit-standing.Remaining+standing.Owed)
		writeInt(out, "remaining", standing.Remaining)
		writeInt(out, "retry_after_ms", w.decisions[i].RetryAfter)
		writeInt(out, "reset_after_ms", int64((standing.FullNanos+nanosPerMilli-1)/nanosPerMilli))
	}
	return nil
}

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
