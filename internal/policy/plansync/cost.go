package plansync

import (
	"fmt"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file tells what a change costs a customer. It has the server's own resolver choose the limits
// before and after, so it knows none of the rules of precedence.

// A costKind is a way in which a change affects a limit.
type costKind int

const (
	downgrade costKind = iota
	suspension
	costKinds
)

var costNames = [costKinds]struct{ one, all string }{
	downgrade:  {"downgrade", "downgrades"},
	suspension: {"suspended top-up", "top-ups that are suspended"},
}

// A cost is what a change does to one limit.
type cost struct {
	kind          costKind
	limit         string // with its policy
	before, after string // the rules
}

// An estimator remembers its answers, since most customers share their assignments with many others.
type estimator struct {
	file          *policy.Set
	before, after policy.Resolver
	known         map[string][]cost
	size          int // the cases and the costs in known
}

// maxKnown bounds that memory, since billing days in many zones can make each customer's case another.
const maxKnown = 10_000

// costs returns what follows if a customer's assignments are replaced.
func (e *estimator) costs(before, after []assignment) []cost {
	key := fmt.Sprint(before, after)
	costs, isKnown := e.known[key]
	if isKnown {
		return costs
	}
	// A temporary plan only puts a downgrade off.
	e.compare(lastingOnly(before), lastingOnly(after), func(was, is *policy.Limit) {
		if policy.AllowsLess(was, is) {
			costs = append(costs, costOf(downgrade, was, is))
		}
	})
	// An export that has lost its billing days would move every customer's month.
	if day := lasting(before, cycleColumn); day != "" && lasting(after, cycleColumn) == "" {
		costs = append(costs, cost{downgrade, "billing day", day, none})
	}
	for _, a := range before {
		if a.kind == "extra" && a.isActive {
			costs = append(costs, e.costOfTopUp(a, before, after)...)
		}
	}
	if e.size < maxKnown {
		e.size += 1 + len(costs)
		e.known[key] = costs
	}
	return costs
}

// compare visits each limit that applies after a change, with the one that it replaces or nil.
func (e *estimator) compare(before, after []assignment, visit func(was, is *policy.Limit)) {
	from, to, now := stored(before), stored(after), time.Now().UnixNano()
	for _, p := range e.file.Policies {
		old := e.before.Choose(e.file, p, nil, from, now).Limits
		for _, is := range e.after.Choose(e.file, p, nil, to, now).Limits {
			was, _ := policy.Named(old, []byte(is.Name))
			visit(was, is)
		}
	}
}

// costOfTopUp returns a cost if a top-up that applies now would cease to. CL.USAGE does not show how a
// top-up is stored, so this grants one like it, and follows that through the change as the server does.
func (e *estimator) costOfTopUp(topUp assignment, before, after []assignment) []cost {
	p, name := e.file.Policy([]byte(topUp.policy)), []byte(topUp.limit)
	if p == nil {
		return nil
	}
	account := policy.Account{Resolver: &e.before, Set: e.file, Now: time.Now().UnixNano()}
	limitUnder := func(as policy.Assignments) *policy.Limit {
		l, _ := policy.Named(e.before.Choose(e.file, p, nil, as, account.Now).Limits, name)
		return l
	}
	was := limitUnder(stored(before))
	if was == nil || !was.Rule.Window {
		return nil
	}
	from, _ := account.TopUp(stored(before), was, policy.TopUp{Sum: 1, End: temporaryEnd})
	to := stored(after).With(*from.Find(policy.ExtraSubject([]byte(p.Name), name)))
	if is := limitUnder(account.Follow(to, p)); is != nil && is.Extra == 0 && !is.NeverRefuses {
		return []cost{costOf(suspension, was, is)}
	}
	return nil
}

func costOf(kind costKind, was, is *policy.Limit) cost {
	ruleOf := func(l *policy.Limit) string {
		if l == nil {
			return none
		} else if l.Shadow {
			return l.Rule.String() + " shadow"
		}
		return l.Rule.String()
	}
	return cost{kind, is.Policy + " " + is.Name, ruleOf(was), ruleOf(is)}
}

func lastingOnly(all []assignment) []assignment {
	return slices.DeleteFunc(slices.Clone(all), func(a assignment) bool { return a.isTemporary })
}

// temporaryEnd stands for any end that is still to come.
const temporaryEnd = limitstate.Lasting - 1

// stored returns the assignments that choose limits, as a resolver takes them.
func stored(all []assignment) (as policy.Assignments) {
	subjects := map[string]string{planColumn: policy.PlanSubject, cycleColumn: policy.CycleSubject}
	for _, a := range all {
		subject, end := subjects[a.kind], int64(limitstate.Lasting)
		if a.kind == "limit" {
			subject = policy.LimitSubject([]byte(a.policy), []byte(a.limit))
		}
		if a.isTemporary {
			end = temporaryEnd
		}
		if subject != "" {
			as = append(as, limitstate.Assignment{Subject: []byte(subject), Value: []byte(a.value), EndMillis: end})
		}
	}
	limitstate.SortAssignments(as)
	return as
}
