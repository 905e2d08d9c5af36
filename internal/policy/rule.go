package policy

import (
	"errors"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// This file has the limits that no policy file gives: a rule in a call, and what a ticket remembers.

// The kinds of derivation without an assignment. No subject begins with them.
const (
	ofRule    = '/'
	ofCounter = ':'
)

// maxRuleBytes is far above the longest rule, and bounds what a Resolver remembers.
const maxRuleBytes = 256

// Rule returns a call's rule as a limit without a policy or a name. It counts as CL.THROTTLE does.
func (r *Resolver) Rule(text []byte) (*Limit, error) {
	if l := r.derived[derivation{nil, ofRule, string(text)}]; l != nil {
		return l, nil
	}
	if len(text) > maxRuleBytes {
		return nil, errors.New("a rule has at most 256 bytes")
	}
	rule, err := notation.Parse(string(text))
	if err != nil {
		return nil, err
	}
	if rule.Calendar != nil && r.UsedCalendar != nil {
		r.UsedCalendar.Store(true)
	}
	l := &Limit{Index: NoIndex, Rule: rule, Fail: "local"}
	l.complete()
	l.Arguments.SolePeriod, l.Counter = false, []byte(rule.String())
	return r.remember(derivation{nil, ofRule, string(text)}, l), nil
}

// OfCounter returns the arguments by which a counter can be charged, given its Limit.Counter, even if
// the file no longer has that limit. It returns nil for a text that this node cannot read.
func (r *Resolver) OfCounter(counter []byte) *gcra.Limit {
	if len(counter) == 0 || counter[0] != ':' {
		if l, err := r.Rule(counter); err == nil {
			return &l.Arguments
		}
		return nil
	}
	l := r.derived[derivation{nil, ofCounter, string(counter)}]
	if l == nil {
		_, _, shape, _ := policykey.Split(append([]byte(":"), counter...))
		limit, ok := LimitOfShape(string(shape))
		if !ok {
			return nil
		}
		l = r.remember(derivation{nil, ofCounter, string(counter)}, &Limit{Arguments: limit})
	}
	return &l.Arguments
}
