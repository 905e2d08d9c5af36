package web

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/policy/verdict"
)

// This file answers the search for a customer: its usage, and the verdict on its next call.

type customerRequest struct {
	sessionOptions
	ID        string   // as describe.Name writes it
	WithPlans []string // words such as api:pro, for the policies that are shown as calls with a plan would find them
	IsReplica bool     // of a master outside a cluster, so this server has no refusals
}

func (p *Port) findCustomer(s *consoleSession, r customerRequest) (usage object, err error) {
	id, err := describe.ParseName(r.ID)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	if usage, err = p.readUsage(s, id, r.WithPlans, now); err != nil {
		return nil, err
	}
	c, err := verdict.ParseCaller(usage)
	if err != nil {
		return nil, err
	}
	var whyUnranked string
	if r.IsReplica {
		whyUnranked = "only the master knows them"
	} else if len(c.Policies) > 0 {
		var ranking []describe.RankedKey
		ranking, whyUnranked = p.refusalsAt(s, id)
		c.FindRefusals(id, ranking)
	}
	usage["verdict"], usage["is_known"] = judge(c, whyUnranked, now), c.IsKnown()
	for i, policy := range usage["policies"].([]object) {
		policy["is_in_use"], policy["is_off"] = c.Policies[i].IsInUse(), c.Policies[i].IsOff()
	}
	return usage, nil
}

// readUsage returns describeUsage for all policies, and for those in withPlans under that plan.
func (p *Port) readUsage(s *consoleSession, id string, withPlans []string, now time.Time) (object, error) {
	reply, err := p.doAnywhere(s, "CL.USAGE", id)
	if err != nil {
		return nil, err
	}
	usage := describeUsage(id, reply, now)
	policies, places := usage["policies"].([]object), map[string]int{}
	for i, policy := range policies {
		places[textOf(policy, "policy")] = i
	}
	withPlans = slices.DeleteFunc(withPlans, func(word string) bool { // the page may know an earlier policy file
		name, _, _ := strings.Cut(word, ":")
		_, exists := places[name]
		return !exists
	})
	for words := range slices.Chunk(withPlans, engine.MaxLimits) {
		if reply, err = p.doAnywhere(s, append([]string{"CL.USAGE", id}, words...)...); err != nil {
			return nil, err
		}
		for _, policy := range describeUsage(id, reply, now)["policies"].([]object) {
			if i, exists := places[textOf(policy, "policy")]; exists {
				policies[i] = policy
			}
		}
	}
	return usage, nil
}

// refusalsAt returns the whole ranking of refusals of a name's master, which has a few hundred keys for each
// shard, or else why it cannot.
func (p *Port) refusalsAt(s *consoleSession, name string) (ranking []describe.RankedKey, whyNot string) {
	switch {
	case p.Config().TopKeysPrivacy != "no":
		return nil, "top-keys-privacy masks the names in the ranking"
	case p.denial(s, []string{"CL.TOP"}) != nil:
		return nil, "that needs the permission +cl.top"
	}
	ranking, err := describe.Refusals(func(words ...string) (any, error) {
		only := p.doAt(s, ownerOf(p.View(), name), words)[0]
		return only.reply, only.err
	}, math.MaxInt32, false)
	if err != nil {
		return nil, "the ranking cannot be read"
	}
	return ranking, ""
}

// judge returns the verdict of cellserver usage in the page's wording.
func judge(c *verdict.Caller, whyUnranked string, now time.Time) pageVerdict {
	c.Judge(pageWording(now))
	v := forPage(c.Verdict, toneOf(c))
	if refusalsMatter := c.NextCall == verdict.Passes && c.Exempt == 0; refusalsMatter && whyUnranked != "" {
		v.Lines = append(v.Lines, []any{"Recent refusals are not shown, because " + whyUnranked + "."})
	}
	return v
}

func toneOf(c *verdict.Caller) string {
	switch {
	case c.NextCall == verdict.Refused:
		return "bad"
	case c.HasWarnings:
		return "warn"
	case c.NextCall == verdict.Passes && c.IsKnown():
		return "good"
	}
	return "plain"
}
