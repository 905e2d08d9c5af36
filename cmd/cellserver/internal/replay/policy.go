package replay

import (
	"errors"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
)

// A policyJudge takes the engine through the steps of CL.CHECK with one policy.
type policyJudge struct {
	set         *policy.Set
	policy      *policy.Policy
	plan        []byte // as a call would name it
	assignments func(caller int) policy.Assignments

	store     store
	resolver  policy.Resolver
	banKey    engine.Key
	requests  [engine.MaxLimits]engine.Request
	decisions [engine.MaxLimits]gcra.Decision
	causes    map[cause]*tally
}

func (j *policyJudge) fresh() judge {
	return &policyJudge{set: j.set, policy: j.policy, plan: j.plan, assignments: j.assignments, store: newStore(), causes: map[cause]*tally{}}
}

// A cause is a limit that refuses calls or would do so, or a ban.
type cause struct {
	name   string
	shadow bool
}

type tally struct {
	calls   int64
	callers map[int]bool
}

func (j *policyJudge) count(why cause, caller int) {
	t := j.causes[why]
	if t == nil {
		t = &tally{callers: map[int]bool{}}
		j.causes[why] = t
	}
	t.calls++
	t.callers[caller] = true
}

func (j *policyJudge) refuses(c accesslog.Call) (isRefused bool, err error) {
	if c.Cost < 0 {
		return false, errors.New("the log has a negative quantity, which CL.CHECK does not take: use --rule")
	}
	j.store.Advance(c.Nanos)
	if j.policy.BanSuffix != "" {
		j.store.setKey(&j.banKey, c.Caller, j.policy.BanSuffix)
		if j.store.Live(j.banKey) {
			j.count(cause{name: "a ban"}, c.Caller)
			return true, nil
		}
	}
	limits := j.resolver.Choose(j.set, j.policy, j.plan, j.assignments(c.Caller), c.Nanos).Limits
	var ban time.Duration
	for i, l := range limits {
		r, d := &j.requests[i], &j.decisions[i]
		j.store.setKey(&r.Key, c.Caller, l.KeySuffix)
		r.Limit, r.Quantity = l.Arguments, max(1, c.Cost)
		if err := j.store.Decide(r, d); err != nil {
			return false, err
		}
		if d.Limited && !l.Rule.Unlimited {
			j.count(cause{l.Name, l.Shadow}, c.Caller)
			isRefused, ban = isRefused || !l.Shadow, max(ban, l.Ban)
		}
	}
	switch {
	case c.Cost == 0: // it only looks
	case !isRefused:
		return false, j.charge(limits)
	case ban > 0:
		j.store.Store(j.banKey, c.Nanos+int64(ban))
	}
	return isRefused, nil
}

// charge takes the tokens of a call that has passed. A fixed window in shadow counts beyond its limit.
func (j *policyJudge) charge(limits []*policy.Limit) error {
	for i, l := range limits {
		switch r, d := &j.requests[i], &j.decisions[i]; {
		case !d.Limited:
			j.store.CarryOut(r, d)
		case l.Shadow && r.Limit.Window && r.Limit.Kind == gcra.Fixed:
			if err := j.store.Debit(&r.Key, &r.Limit, r.Quantity, d); err != nil {
				return err
			}
		}
	}
	return nil
}
