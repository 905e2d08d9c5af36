package verdict

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// A Caller has a verdict, and the fields of CL.USAGE that lead to it.
type Caller struct {
	Verdict
	Blocked     int          `json:"blocked"`
	Exempt      int          `json:"exempt"`
	Assignments []Assignment `json:"assignments"`
	Policies    []Policy     `json:"policies"`
	Assumptions []string     `json:"assumptions,omitempty"`

	// Judge takes these two into account, if they are set.
	Refusals []describe.RankedKey `json:"-"` // see FindRefusals
	ByPlan   []string             `json:"-"` // the answers of the policies whose plan cannot be told

	HasWarnings bool `json:"-"` // the verdict is that the call passes, but that a larger one may not
}

// An Assignment is a plan, an override, a top-up, a block, an exemption or a billing day.
type Assignment struct {
	Kind         string `json:"kind"`
	Policy       string `json:"policy,omitempty"`
	Limit        string `json:"limit,omitempty"`
	Value        string `json:"value,omitempty"`
	EndsInMillis int64  `json:"ends_in_ms,omitempty"` // 0: it is lasting
	State        string `json:"state"`
	Warning      string `json:"warning,omitempty"`
}

// A Policy is how the next call would fare in one policy.
type Policy struct {
	Name             string  `json:"policy"`
	Plan             string  `json:"plan,omitempty"`
	RefusedBy        string  `json:"refused_by,omitempty"`
	Decisive         string  `json:"decisive,omitempty"`
	RetryAfterMillis int64   `json:"retry_after_ms"`
	BanEndsInMillis  int64   `json:"ban_ends_in_ms,omitempty"`
	Limits           []Limit `json:"limits"`

	IsCalledPlan bool `json:"-"` // Plan is the one that calls seem to name
}

// A Limit is one of a policy, with the caller's usage.
type Limit struct {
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

// ParseCaller reads a reply of CL.USAGE, in which the maps are Go's.
func ParseCaller(usage any) (*Caller, error) {
	var c Caller
	if encoded, err := json.Marshal(usage); err != nil || json.Unmarshal(encoded, &c) != nil {
		return nil, errors.New("the reply to CL.USAGE has an unknown form")
	}
	return &c, nil
}

// FindRefusals sets Refusals to those in a ranking that are the caller's, and in one of its Policies. CL.USAGE
// cannot show them, since a refused call leaves no usage.
func (c *Caller) FindRefusals(id string, ranking []describe.RankedKey) {
	name, prefix := describe.Name(id), string(policy.AppendPrefix(nil, []byte(id)))
	c.Refusals = slices.DeleteFunc(slices.Clone(ranking), func(k describe.RankedKey) bool {
		isOwn := k.Customer == name || k.Hashed == prefix
		policyName, _, _ := strings.Cut(k.Limit, " ") // a block has none
		isShown := policyName == "" || slices.ContainsFunc(c.Policies, func(p Policy) bool { return p.Name == policyName })
		return !isOwn || !isShown || k.Reason == "shadow"
	})
}

// IsKnown reports whether policies have anything to say about the name.
func (c *Caller) IsKnown() bool {
	return len(c.Assignments) > 0 || len(c.Refusals) > 0 || slices.ContainsFunc(c.Policies, Policy.IsInUse)
}

// IsInUse reports whether the policy has anything of this caller's own.
func (p Policy) IsInUse() bool {
	return p.BanEndsInMillis > 0 || slices.ContainsFunc(p.Limits, func(l Limit) bool { return l.Used > 0 || l.Extra > 0 || l.RuleFrom == "override" })
}

// IsOff reports whether a limit of 0 refuses the policy's calls, which is how a plan leaves out a feature.
func (p Policy) IsOff() bool {
	return p.RefusedBy == "limit" && slices.ContainsFunc(p.Limits, func(l Limit) bool { return l.Limit == 0 && l.Shadow == 0 })
}

// nearlyUsed is the share of a quota from which large calls are likely to be refused.
const nearlyUsed = 0.9

func (l Limit) isNearlyUsed() bool {
	rule, err := notation.ParseInForce(l.Rule)
	isQuota := err == nil && rule.Window && rule.Kind == gcra.Fixed && l.Shadow == 0 && l.Limit > 0
	return isQuota && float64(l.Used) >= nearlyUsed*float64(l.Limit)
}

func (l Limit) inWords() string {
	rule, err := notation.ParseInForce(l.Rule)
	if err != nil { // a node of a later version may know more rules
		return l.Rule
	}
	return describe.Rule(rule)
}
