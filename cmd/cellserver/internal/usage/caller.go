package usage

import (
	"encoding/json"
	"errors"
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/describe"
	"github.com/cellserver/cellserver/internal/notation"
)

// A caller has a verdict, and the fields of CL.USAGE that lead to it.
type caller struct {
	verdict
	Blocked     int          `json:"blocked"`
	Exempt      int          `json:"exempt"`
	Assignments []assignment `json:"assignments"`
	Policies    []policy     `json:"policies"`
	Assumptions []string     `json:"assumptions,omitempty"`

	refusals []describe.RankedKey
	byPlan   []string // the answers of the policies whose plan cannot be told
}

type assignment struct {
	Kind         string `json:"kind"`
	Policy       string `json:"policy,omitempty"`
	Limit        string `json:"limit,omitempty"`
	Value        string `json:"value,omitempty"`
	EndsInMillis int64  `json:"ends_in_ms,omitempty"` // 0: it is lasting
	State        string `json:"state"`
	Warning      string `json:"warning,omitempty"`
}

type policy struct {
	Name             string  `json:"policy"`
	Plan             string  `json:"plan,omitempty"`
	RefusedBy        string  `json:"refused_by,omitempty"`
	Decisive         string  `json:"decisive,omitempty"`
	RetryAfterMillis int64   `json:"retry_after_ms"`
	BanEndsInMillis  int64   `json:"ban_ends_in_ms,omitempty"`
	Limits           []limit `json:"limits"`

	isCalledPlan bool // Plan is the one that calls seem to name
}

type limit struct {
	Name             string `json:"name"`
	Rule             string `json:"rule"`
	RuleFrom         string `json:"rule_from"`
	Shadow           int    `json:"shadow"`
	Limit            int64  `json:"limit"` // -1: unlimited
	Used             int64  `json:"used"`
	Remaining        int64  `json:"remaining"`
	Extra            int64  `json:"extra"`
	Reserved         int64  `json:"reserved"`
	ResetAfterMillis int64  `json:"reset_after_ms"`
	LeaseMillis      int64  `json:"lease_ms,omitempty"`
}

func (l *lookup) readCaller(policies []string) (*caller, error) {
	reply, err := l.do("CL.USAGE", policies...)
	if err != nil {
		return nil, err
	}
	var c caller
	if encoded, err := json.Marshal(reply); err != nil || json.Unmarshal(encoded, &c) != nil {
		return nil, errors.New("the reply to CL.USAGE has an unknown form")
	}
	return &c, nil
}

// isKnown reports whether policies have anything to say about the name.
func (c *caller) isKnown() bool {
	return len(c.Assignments) > 0 || len(c.refusals) > 0 || slices.ContainsFunc(c.Policies, policy.isInUse)
}

func (p policy) isInUse() bool {
	return p.BanEndsInMillis > 0 || slices.ContainsFunc(p.Limits, func(l limit) bool { return l.Used > 0 || l.Extra > 0 || l.RuleFrom == "override" })
}

// isOff reports whether a limit of 0 refuses the policy's calls, which is how a plan leaves out a feature.
func (p policy) isOff() bool {
	return p.RefusedBy == "limit" && slices.ContainsFunc(p.Limits, func(l limit) bool { return l.Limit == 0 && l.Shadow == 0 })
}

// nearlyUsed is the share of a quota from which large calls are likely to be refused.
const nearlyUsed = 0.9

func (l limit) isNearlyUsed() bool {
	rule, err := notation.ParseInPolicy(l.Rule)
	isQuota := err == nil && rule.Window && rule.Kind == gcra.Fixed && l.Shadow == 0 && l.Limit > 0
	return isQuota && float64(l.Used) >= nearlyUsed*float64(l.Limit)
}

func (l limit) inWords() string {
	rule, err := notation.ParseInPolicy(l.Rule)
	if err != nil { // a node of a later version may know more rules
		return l.Rule
	}
	return describe.Rule(rule)
}
