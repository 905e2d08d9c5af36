package web

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file rebuilds a customer from a reply of CL.USAGE, and carries out commands on that copy.

type customer struct {
	policy.Account
	assignments policy.Assignments
	callPlan    string                    // that the application names in its calls, if any
	stored      func(*policy.Limit) int64 // the usage in a limit's counter before any command
	moved       map[string]movedCount     // by the key suffix of the counter to which a command has moved it
	bans        map[string]bool           // by policy
	isReset     bool                      // so nothing is used, and no ban applies
}

type movedCount struct {
	used    int64
	isFresh bool // a fresh month has dropped what was used
}

var errPreview = errors.New("the console cannot preview this command")

// readCustomer calls inspect for the usage in a counter that the reply does not have.
func readCustomer(set *policy.Set, usage object, now time.Time, inspect func(*policy.Limit) int64) customer {
	c := customer{Account: policy.Account{Resolver: new(policy.Resolver), Set: set, Now: now.UnixNano()}, bans: map[string]bool{}}
	shown := map[string]object{} // limits, by policy and name
	for _, p := range toObjects(usage, "policies") {
		c.bans[textOf(p, "policy")] = p["ban_ends_in_ms"] != nil
		for _, l := range toObjects(p, "limits") {
			describeRule(l, "rule", now)
			shown[textOf(p, "policy")+" "+textOf(l, "name")] = l
		}
	}
	for _, o := range toObjects(usage, "assignments") {
		subject, _ := cutSubject([]string{textOf(o, "kind"), textOf(o, "policy"), textOf(o, "limit")})
		a := limitstate.Assignment{Subject: []byte(subject), Value: []byte(textOf(o, "value")), EndMillis: limitstate.Lasting}
		if o["ends_at"] != nil {
			a.EndMillis = intOf(o, "ends_at") * 1000
		}
		if o["kind"] == "extra" {
			a.Value = extraValue(o, shown[textOf(o, "policy")+" "+textOf(o, "limit")])
		}
		if subject != "" {
			c.assignments = c.assignments.With(a)
		}
		if o["state"] == "suspended" && !c.IsSuspended(&a, c.assignments) { // the reply does not tell its period
			c.assignments = c.assignments.Without(subject)
		}
	}
	present, inspected := c, map[string]int64{}
	c.stored = func(l *policy.Limit) int64 {
		same, _ := policy.Named(present.limits(set.Policy([]byte(l.Policy))), []byte(l.Name))
		if o := shown[l.Policy+" "+l.Name]; o != nil && same != nil && policy.SameCounter(same, l) {
			return intOf(o, "used")
		}
		if _, isKnown := inspected[l.KeySuffix]; !isKnown {
			inspected[l.KeySuffix] = inspect(l)
		}
		return inspected[l.KeySuffix]
	}
	for _, p := range set.Policies {
		for _, l := range c.limits(p) {
			if shown[l.Policy+" "+l.Name]["fresh_month"] == int64(1) {
				c.assignments = c.WithFreshMonth(c.assignments, l)
			}
		}
	}
	return c
}

// extraValue returns a top-up as release 0.5.0 stores it: the amount, and the end unless that is the period's.
// That form needs no more than a reply has, and the resolver works out the period. limit may be nil.
func extraValue(extra, limit object) []byte {
	value, endMillis := textOf(extra, "value"), intOf(extra, "ends_at")*1000
	if extra["state"] != "active" {
		return []byte(value)
	}
	if limit != nil && limit["unlimited"] != int64(1) {
		value = strconv.FormatInt(intOf(limit, "extra"), 10) // without what was spent in an earlier period
	}
	if limit["period_ends_at"] == endMillis {
		return []byte(value)
	}
	return fmt.Appendf(nil, "%s %d", value, endMillis)
}

func amountOf(extra limitstate.Assignment) int64 {
	amount, _ := strconv.ParseInt(string(policy.ShownValue(extra)), 10, 64) // ShownValue has written it
	return amount
}

// cutSubject reads what CL.ASSIGN and CL.UNASSIGN are about. The subject is "" for a kind that it does not know.
func cutSubject(words []string) (subject string, rest []string) {
	switch kind := strings.ToUpper(words[0]); {
	case kind == "LIMIT" && len(words) >= 3:
		return policy.LimitSubject([]byte(words[1]), []byte(words[2])), words[3:]
	case kind == "EXTRA" && len(words) >= 3:
		return policy.ExtraSubject([]byte(words[1]), []byte(words[2])), words[3:]
	default:
		return plainSubjects[kind], words[1:]
	}
}

// plainSubjects lacks the block. The limits behind one matter as soon as it ends.
var plainSubjects = map[string]string{"PLAN": policy.PlanSubject, "CYCLE": policy.CycleSubject, "EXEMPT": policy.ExemptSubject}

func (c customer) limits(p *policy.Policy) []*policy.Limit {
	return slices.Clone(c.Resolver.Choose(c.Set, p, []byte(c.callPlan), c.assignments, c.Now).Limits)
}

func (c customer) isExempt() bool { return c.assignments.Find(policy.ExemptSubject) != nil }

func (c customer) isBanned(p *policy.Policy) bool {
	return c.bans[p.Name] && !c.isReset && !c.isExempt()
}

// isRefusedBy reports whether a limit has no room for a call that costs 1.
func (c customer) isRefusedBy(l *policy.Limit) bool {
	return !l.NeverRefuses && !c.isExempt() && (capacity(l) == 0 || c.used(l) >= capacity(l))
}

// suspendsLater reports whether a top-up will be suspended once all that ends before it has ended.
func (c customer) suspendsLater(extra *limitstate.Assignment) bool {
	endsSooner := func(a limitstate.Assignment) bool { return a.EndMillis < extra.EndMillis }
	return c.IsSuspended(extra, slices.DeleteFunc(slices.Clone(c.assignments), endsSooner))
}

// capacity returns how many tokens a limit has when none is used.
func capacity(l *policy.Limit) int64 {
	if l.Rule.Window || l.Concurrent || l.Rule.Count == 0 {
		return l.Rule.Count + l.Extra
	}
	return l.Rule.Burst
}

// with returns the customer after a command. It notes an override's rule in the answer.
func (c customer) with(words []string, answer *previewAnswer) (_ customer, err error) {
	if slices.Equal(words, []string{"CL.RESET"}) {
		c.isReset = true
		return c, nil
	}
	if len(words) < 2 {
		return c, errPreview
	}
	var after policy.Assignments
	switch subject, rest := cutSubject(words[1:]); {
	case slices.Equal(words, []string{"CL.UNASSIGN", "ALL"}):
		after = c.assignments.OnlyUsageNotes()
	case slices.Equal(words, []string{"CL.UNASSIGN", "PLAN", "LASTING"}):
		after = c.assignments.WithoutLike(limitstate.Assignment{Subject: []byte(subject), EndMillis: limitstate.Lasting})
	case words[0] == "CL.UNASSIGN" && subject != "":
		after = c.assignments.Without(subject)
	case words[0] == "CL.ASSIGN" && subject != "" && len(rest) > 0:
		if after, err = c.assign(subject, rest[0], rest[1:], answer); err != nil {
			return c, err
		}
	default:
		return c, errPreview
	}
	return c.changeTo(after), nil
}

func (c customer) used(l *policy.Limit) int64 {
	if c.isReset {
		return 0
	}
	if count, isMoved := c.moved[l.KeySuffix]; isMoved {
		return count.used
	}
	return c.stored(l)
}

// changeTo returns the customer with other assignments, and with its usage where the server would then have it.
func (c customer) changeTo(assignments policy.Assignments) customer {
	after := c
	after.assignments, after.moved = c.Stamp(c.assignments, assignments), map[string]movedCount{}
	maps.Copy(after.moved, c.moved)
	for _, p := range c.Set.Policies {
		old := c.limits(p)
		for _, to := range after.limits(p) {
			from, _ := policy.Named(old, []byte(to.Name))
			if from == nil || to.Concurrent || !policy.MovesUsage(from, to) || !policy.TakesUsage(&from.Arguments, &to.Arguments) {
				continue
			}
			count := policy.Count{Calendar: from.Rule.Calendar, Allowance: from.Rule.Count, Used: c.used(from), At: c.Now}
			moved := c.moved[from.KeySuffix]
			if after.assignments, to = c.KeepMonth(after.assignments, count.Calendar, c.Now, to); count.Used > 0 {
				after.assignments, moved.used = c.Carry(after.assignments, count, to)
				moved.isFresh = moved.used == 0 && policy.StartsFreshMonth(count.Calendar, to.Rule.Calendar, c.Now)
			}
			if own := c.used(to); own > moved.used && policy.Outlasts(&to.Arguments, own, from) { // it has waited for its rule
				moved = movedCount{used: own}
			}
			after.moved[to.KeySuffix] = moved
		}
	}
	after.assignments = c.Follow(after.assignments, nil)
	return after
}

// assign carries out CL.ASSIGN for a plan, a billing day or an override. The page gives each end with EXAT.
func (c customer) assign(subject, value string, end []string, answer *previewAnswer) (policy.Assignments, error) {
	a := limitstate.Assignment{Subject: []byte(subject), Value: []byte(value), EndMillis: limitstate.Lasting}
	if len(end) > 0 {
		seconds, err := strconv.ParseInt(end[len(end)-1], 10, 40)
		if a.EndMillis = seconds * 1000; err != nil || end[0] != "EXAT" {
			return nil, errPreview
		}
	}
	switch _, _, isOverride := policy.Overridden(a.Subject); {
	case slices.Equal(end, []string{"EXAT", "1"}):
		return c.assignments.WithoutLike(a), nil
	case subject == policy.CycleSubject:
		if _, err := policy.ParseCycle(value); err != nil {
			return nil, fmt.Errorf("invalid billing day: %w", err)
		}
	case isOverride:
		rule, err := parseRule(value)
		if err != nil {
			return nil, err
		}
		answer.Rule = describe.Rule(rule)
	case subject != policy.PlanSubject:
		return nil, errPreview
	}
	return c.assignments.With(a), nil
}
