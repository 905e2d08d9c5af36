package web

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/internal/policy"
)

// This file tells beforehand which limits a change moves to another counter. It has the server's own
// resolver choose the limits before and after, so it knows none of the rules of precedence.

// A previewRequest has the commands that the page would send, without the identity.
type previewRequest struct {
	sessionOptions
	ID       string // as quoteKey writes it
	CallPlan string // the plan that the application names in its calls, if any
	Commands [][]string
}

type previewAnswer struct {
	Anew []newCount `json:"anew"`
	Rule string     `json:"rule,omitempty"` // of an override among the commands, in words
}

// A newCount is a limit whose usage does not carry over.
type newCount struct {
	Name   string `json:"name"`   // with its policy
	Before string `json:"before"` // the rules, in words
	After  string `json:"after"`
}

var errPreview = errors.New("the console cannot preview this command")

func (p *Port) preview(s *consoleSession, r previewRequest) (answer previewAnswer, err error) {
	id, err := unquoteKey(r.ID)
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
	return previewChange(set, assignmentsOf(toObject(usage)), r)
}

// temporaryEnd stands for any end that is still to come.
const temporaryEnd = limitstate.Lasting - 1

// assignmentsOf returns those in a reply of CL.USAGE that choose counters.
func assignmentsOf(usage object) (as policy.Assignments) {
	for _, o := range toObjects(usage, "assignments") {
		a := limitstate.Assignment{Value: []byte(textOf(o, "value")), EndMillis: limitstate.Lasting}
		if o["ends_at"] != nil {
			a.EndMillis = temporaryEnd
		}
		if subject, _ := cutSubject([]string{textOf(o, "kind"), textOf(o, "policy"), textOf(o, "limit")}); subject != "" {
			a.Subject = []byte(subject)
			as = append(as, a)
		}
	}
	return as
}

// cutSubject reads PLAN, CYCLE or LIMIT policy limit. The subject is "" for anything else.
func cutSubject(words []string) (subject string, rest []string) {
	switch kind := strings.ToUpper(words[0]); {
	case kind == "PLAN":
		return policy.PlanSubject, words[1:]
	case kind == "CYCLE":
		return policy.CycleSubject, words[1:]
	case kind == "LIMIT" && len(words) >= 3:
		return policy.LimitSubject([]byte(words[1]), []byte(words[2])), words[3:]
	}
	return "", nil
}

func previewChange(set *policy.Set, before policy.Assignments, r previewRequest) (answer previewAnswer, err error) {
	after := slices.Clone(before)
	for _, words := range r.Commands {
		if after, err = answer.apply(after, words); err != nil {
			return answer, err
		}
	}
	slices.SortFunc(after, func(a, b limitstate.Assignment) int { // as they are stored
		return cmp.Or(bytes.Compare(a.Subject, b.Subject), cmp.Compare(a.EndMillis, b.EndMillis))
	})
	answer.Anew = []newCount{}
	var then, now policy.Resolver
	for _, p := range set.Policies {
		old := then.Choose(set, p, []byte(r.CallPlan), before, 0).Limits
		for _, l := range now.Choose(set, p, []byte(r.CallPlan), after, 0).Limits {
			if was, _ := policy.Named(old, []byte(l.Name)); was != nil && was.KeySuffix != l.KeySuffix {
				answer.Anew = append(answer.Anew, newCount{p.Name + " " + l.Name, ruleInWords(was.Rule), ruleInWords(l.Rule)})
			}
		}
	}
	return answer, nil
}

// apply does to assignments what CL.ASSIGN or CL.UNASSIGN would. The page ends a temporary assignment
// with EXAT 1, and any other end that it gives is still to come.
func (answer *previewAnswer) apply(as policy.Assignments, words []string) (policy.Assignments, error) {
	if len(words) < 2 {
		return nil, errPreview
	}
	subject, rest := cutSubject(words[1:])
	if words[0] == "CL.UNASSIGN" && subject != "" {
		return slices.DeleteFunc(as, func(a limitstate.Assignment) bool { return string(a.Subject) == subject }), nil
	}
	if words[0] != "CL.ASSIGN" || len(rest) == 0 {
		return nil, errPreview
	}
	value, end := rest[0], int64(limitstate.Lasting)
	if len(rest) > 1 {
		end = temporaryEnd
	}
	as = slices.DeleteFunc(as, func(a limitstate.Assignment) bool { return string(a.Subject) == subject && a.EndMillis == end })
	if slices.Equal(rest[1:], []string{"EXAT", "1"}) {
		return as, nil
	}
	switch subject {
	case policy.PlanSubject:
	case policy.CycleSubject:
		if _, err := policy.ParseCycle(value); err != nil {
			return nil, fmt.Errorf("invalid billing day: %w", err)
		}
	default:
		rule, err := parseRule(value)
		if err != nil {
			return nil, err
		}
		answer.Rule = ruleInWords(rule)
	}
	return append(as, limitstate.Assignment{Subject: []byte(subject), Value: []byte(value), EndMillis: end}), nil
}
