package web

import (
	"time"

	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/policy/verdict"
)

// This file answers how a key stands under a limit, and whether its next call passes.

type standingRequest struct {
	sessionOptions
	Name  string   // as describe.Name writes it
	State keyState // as the search has found it
	Limit string   // see describe.InspectArguments. Without one, the limit that last refused the key applies
}

type standingAnswer struct {
	*verdict.Standing
	Verdict   pageVerdict `json:"verdict"`
	Inspected object      `json:"inspected"` // the reply of CL.INSPECT
}

func (p *Port) judgeKey(s *consoleSession, r standingRequest) (answer standingAnswer, err error) {
	name, err := describe.ParseName(r.Name)
	if err != nil {
		return answer, err
	}
	var limit verdict.KeyLimit
	if r.Limit == "" && r.State.RefusedBy != nil {
		limit = *r.State.RefusedBy
	} else if limit.Arguments, limit.Text, err = describe.InspectArguments(r.Limit); err != nil {
		return answer, err
	}
	reply, err := p.doAnywhere(s, append([]string{"CL.INSPECT", name}, limit.Arguments...)...)
	if err != nil {
		return answer, err
	}
	key, inspected := verdict.Key{Refusals: r.State.Refusals, MaxWaitMillis: r.State.MaxWaitMillis}, toObject(reply)
	key.Judge(inspected, limit, pageWording(time.Now()))
	tone := "good"
	if key.NextCall == verdict.Refused {
		tone = "bad"
	}
	return standingAnswer{key.Standing, forPage(key.Verdict, tone), inspected}, nil
}
