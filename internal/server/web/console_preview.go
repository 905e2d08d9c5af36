package web

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

// This file tells beforehand what a change does to a customer: which usage then applies, which limits refuse at
// once, and what becomes of top-ups. It has the server's own code choose the limits and carry the usage over, so it
// knows none of those rules.

// A previewRequest has the commands that the page would send, without the identity.
type previewRequest struct {
	sessionOptions
	ID       string // as describe.Name writes it
	CallPlan string // the plan that the application names in its calls, if any
	Commands [][]string
}

type previewAnswer struct {
	Usage   []newUsage    `json:"usage"`
	Refused []newRefusal  `json:"refused"`
	TopUps  []topUpChange `json:"top_ups"`
	Rule    string        `json:"rule,omitempty"` // of an override among the commands, in words
	Lowers  bool          `json:"lowers"`         // that override allows less than the limit that it hides
}

// A newUsage is how a limit whose rule or top-up changes stands afterwards.
type newUsage struct {
	Name       string `json:"name"`  // with its policy
	Rule       string `json:"rule"`  // in words
	Limit      int64  `json:"limit"` // with a top-up; -1: unlimited
	Used       int64  `json:"used"`
	UsedBefore int64  `json:"used_before"`
	ResetsAt   int64  `json:"resets_at,omitempty"` // Unix ms, for a calendar's period
	IsFresh    bool   `json:"is_fresh"`            // a fresh month begins, so what was used does not carry over
}

// A newRefusal is a limit or a ban that refuses the next call only after the change.
type newRefusal struct {
	Name  string `json:"name"`           // of the policy, and of the limit unless it is a ban
	Rule  string `json:"rule,omitempty"` // in words
	Extra int64  `json:"extra,omitempty"`
	IsOff bool   `json:"is_off,omitempty"` // the limit is 0
}

// A topUpChange is a top-up that the change suspends, or moves to another period.
type topUpChange struct {
	Name        string `json:"name"`
	Amount      int64  `json:"amount"`
	IsSuspended bool   `json:"is_suspended"`
	IsLater     bool   `json:"is_later"`       // it is suspended only when a trial or an override ends
	Rule        string `json:"rule,omitempty"` // afterwards, in words; none if the plan lacks the limit
	OldEnd      int64  `json:"old_end"`        // Unix ms
	NewEnd      int64  `json:"new_end"`        // at the latest, since CL.USAGE does not show an end that the command gave
}

func (p *Port) preview(s *consoleSession, r previewRequest) (answer previewAnswer, err error) {
	id, err := describe.ParseName(r.ID)
	if err != nil {
		return answer, err
	}
	list, err := s.client.do("CL.POLICY", "LIST")
	if err != nil {
		return answer, err
	}
	set, err := policy.Parse("the policies", strings.Join(toStrings(toObject(list)["lines"]), "\n")+"\n")
	if err != nil {
		return answer, err
	}
	usage, err := p.doAnywhere(s, "CL.USAGE", id)
	if err != nil {
		return answer, err
	}
	var failure error
	before := readCustomer(set, toObject(usage), time.Now(), func(l *policy.Limit) int64 {
		used, err := p.inspectCounter(s, id, l)
		failure = cmp.Or(failure, err)
		return used
	})
	if answer, err = previewChange(before, r); err != nil {
		return answer, err
	}
	return answer, failure
}

// inspectCounter returns the usage in a counter that CL.USAGE does not show, such as a window that a bucket hides.
// It is 0 if the server will not tell.
func (p *Port) inspectCounter(s *consoleSession, id string, l *policy.Limit) (used int64, err error) {
	arguments, _, err := describe.InspectArguments(l.Rule.Stored())
	if err != nil { // a limit of 0 refuses whatever is used
		return 0, nil
	}
	key := string(policy.AppendPrefix(nil, []byte(id))) + l.KeySuffix
	reply, err := p.doAnywhere(s, append([]string{"CL.INSPECT", key}, arguments...)...)
	if _, isRefused := errors.AsType[errorReply](err); isRefused {
		return 0, nil
	}
	standing := toObject(reply)
	return intOf(standing, "limit") - intOf(standing, "remaining") + intOf(standing, "owed"), err
}

func previewChange(before customer, r previewRequest) (answer previewAnswer, err error) {
	answer = previewAnswer{Usage: []newUsage{}, Refused: []newRefusal{}, TopUps: []topUpChange{}}
	before.callPlan = r.CallPlan
	after := before
	for _, words := range r.Commands {
		if after, err = after.with(words, &answer); err != nil {
			return answer, err
		}
	}
	for _, p := range before.Set.Policies {
		if after.isBanned(p) && !before.isBanned(p) {
			answer.Refused = append(answer.Refused, newRefusal{Name: p.Name})
		}
		old, limits := before.limits(p), after.limits(p)
		for _, l := range limits {
			was, _ := policy.Named(old, []byte(l.Name))
			if answer.Rule != "" && was != nil && policy.AllowsLess(was, l) {
				answer.Lowers = true
			}
			if usage, ok := usageAfter(was, l, before, after); ok && !after.isReset {
				answer.Usage = append(answer.Usage, usage)
			}
			// A limit that goes on refusing is no news.
			if after.isRefusedBy(l) && (was == nil || !before.isRefusedBy(was)) {
				answer.Refused = append(answer.Refused, newRefusal{p.Name + " " + l.Name, describe.Rule(l.Rule), l.Extra, capacity(l) == 0})
			}
		}
		for _, was := range old {
			if change, ok := followTopUp(was, before, after, limits); ok {
				answer.TopUps = append(answer.TopUps, change)
			}
		}
	}
	return answer, nil
}

// usageAfter returns a limit's usage after the change, unless the change leaves the limit as it is. was may be nil.
func usageAfter(was, l *policy.Limit, before, after customer) (usage newUsage, ok bool) {
	usage = newUsage{
		Name: l.Policy + " " + l.Name, Rule: describe.Rule(l.Rule), Limit: capacity(l), Used: after.used(l),
		IsFresh: after.moved[l.KeySuffix].isFresh,
	}
	if l.Rule.Unlimited {
		usage.Limit = -1
	}
	if l.Rule.Calendar != nil {
		usage.ResetsAt = l.Rule.Calendar.End(after.Now) / int64(time.Millisecond)
	}
	if was == nil {
		return usage, true
	}
	usage.UsedBefore = before.used(was)
	return usage, describe.Rule(was.Rule) != usage.Rule || capacity(was) != capacity(l)
}

// followTopUp tells what becomes of a limit's top-up, unless it has none, or that stays as it is or is removed.
// limits are those of the policy afterwards.
func followTopUp(was *policy.Limit, before, after customer, limits []*policy.Limit) (change topUpChange, ok bool) {
	subject := policy.ExtraSubject([]byte(was.Policy), []byte(was.Name))
	old, moved := before.assignments.Find(subject), after.assignments.Find(subject)
	if old == nil || moved == nil || before.IsSuspended(old, before.assignments) {
		return change, false
	}
	change = topUpChange{Name: was.Policy + " " + was.Name, Amount: amountOf(*old), IsSuspended: true, OldEnd: old.EndMillis, NewEnd: moved.EndMillis}
	if l, _ := policy.Named(limits, []byte(was.Name)); l != nil {
		change.Rule, change.IsSuspended = describe.Rule(l.Rule), after.IsSuspended(moved, after.assignments)
	}
	if !change.IsSuspended && after.suspendsLater(moved) && !before.suspendsLater(old) {
		change.IsSuspended, change.IsLater = true, true
	}
	return change, change.Amount > 0 && (change.IsSuspended || change.NewEnd != change.OldEnd)
}
