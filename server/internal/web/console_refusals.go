package web

import (
	"math"
	"slices"
	"strconv"

	"github.com/cellserver/cellserver/internal/describe"
	"github.com/cellserver/cellserver/internal/policy"
)

// This file finds a customer's recent refusals in the ranking of CL.TOP. CL.USAGE cannot show them: it
// describes a call that costs 1, and a refused call leaves no usage.

type refusalsRequest struct {
	sessionOptions
	ID string // as describe.Name writes it
}

type refusalsAnswer struct {
	Refusals []describe.RankedKey `json:"refusals"`          // the most frequent first
	Unknown  string               `json:"unknown,omitempty"` // why the ranking cannot tell
}

func (p *Port) findRefusals(s *consoleSession, r refusalsRequest) (answer refusalsAnswer, err error) {
	id, err := describe.ParseName(r.ID)
	if err != nil {
		return answer, err
	}
	answer.Refusals = []describe.RankedKey{}
	prefix := string(policy.AppendPrefix(nil, []byte(id)))
	switch {
	case p.Config().TopKeysPrivacy != "no":
		answer.Unknown = "top-keys-privacy masks the names in the ranking"
	default:
		// The whole ranking has a few hundred keys for each shard.
		owner := ownerOf(p.View(), id)
		ranked := p.doAt(s, owner, []string{"CL.TOP", strconv.Itoa(math.MaxInt32), "DENIED", "WITHSCORES"})[0]
		if ranked.err != nil {
			return answer, explainAt(owner, ranked.err)
		}
		list, _ := ranked.reply.([]any)
		name := describe.Name(id)
		answer.Refusals = append(answer.Refusals, slices.DeleteFunc(describe.Ranking(list, false), func(key describe.RankedKey) bool {
			return key.Customer != name && key.Hashed != prefix || key.Reason == "shadow"
		})...)
	}
	return answer, nil
}
