package limiter

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/limiter/internal/policymemory"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file reads the rules in a policy's reply, which Limiter.policyMemory keeps for an outage. What
// was left of each limit is in Limiter.answers, as for other limits.

type (
	policyMemory = policymemory.Memory[policyRules]
	policyAnswer = policymemory.Answer[policyRules]
)

// policyRules are the limits of a policy, of which an exempt identity has none. They are shared and never
// change.
type policyRules struct {
	limits     []policyLimit // those that are enforced
	counted    []rule        // also of shadow and unlimited ones; first that whose tokens count longest
	unreadable bool          // an enforced one has a rule that only a later version knows, and so no Count
	places     bool          // they are on requests in flight
}

type policyLimit struct {
	Limit
	rule       rule
	text       string
	unreadable bool
}

// rulesOf returns the rules of a policy's limits in a reply. Each text is parsed only once.
func rulesOf(m *policyMemory, policy string, limits []*store.PolicyLimit) *policyRules {
	text := make([]byte, 0, 256)
	for _, limit := range limits {
		for _, word := range [...]string{limit.Name, limit.Rule, limit.Fail} {
			text = append(append(text, '\n'), word...)
		}
		text = strconv.AppendBool(strconv.AppendBool(text, limit.Shadow), limit.IsZero())
	}
	return m.Rules(policy, text, func() *policyRules { return parsePolicyRules(policy, limits) })
}

func parsePolicyRules(policy string, limits []*store.PolicyLimit) *policyRules {
	rules := new(policyRules)
	for _, limit := range limits {
		lim, err := parseReplyRule(limit.Rule)
		lim.Name = policy + "/" + limit.Name
		lim.OnFailure = FailureMode(max(slices.Index(failureModeWords, limit.Fail), 0))
		known := policyLimit{Limit: lim, text: limit.Rule, unreadable: err != nil}
		if lim.Algorithm == Concurrency {
			rules.places = true
		} else if err == nil {
			lim.setDefaults()
			known.rule = lim.storeRule(whole)
			rules.counted = append(rules.counted, known.rule)
		}
		if limit.IsZero() {
			known.Count, known.MayBeZero, known.text = 0, true, "0"+strings.TrimPrefix(limit.Rule, "1")
		}
		if !limit.Shadow {
			rules.limits, rules.unreadable = append(rules.limits, known), rules.unreadable || known.unreadable
		}
	}
	slices.SortStableFunc(rules.counted, func(a, b rule) int { return cmp.Compare(b.Span(), a.Span()) })
	return rules
}
