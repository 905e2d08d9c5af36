package limiter

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file divides a call of Decide or Reserve into steps.

// A stepKey is the same for the limits and policies that one step decides.
type stepKey struct {
	plain  bool // the step uses the commands of Allow, Acquire or Check
	last   bool
	number int // a hash slot, or what else tells steps apart
	caller string
}

type plannedStep struct {
	stepKey
	members   uint64
	rejection error // the store would answer so, and is not asked
}

// plan divides members into steps, in the order in which their keys first appear. Each call of keyOf gets
// either a Limit with its item, or a policy.
func (c *mixedCall) plan(members uint64, keyOf func(*Status, *item, *policyCall) stepKey) (steps []plannedStep) {
	var last uint64
	rule, policy := -1, -1
	for position, isPolicy := range c.isPolicy {
		if isPolicy {
			policy++
		} else {
			rule++
		}
		var key stepKey
		switch bit := uint64(1) << position; {
		case members&bit == 0:
			continue
		case isPolicy:
			key = keyOf(nil, nil, &c.all.policies[policy])
		case c.all.Limits[rule].Unlimited: // it counts only a call that has passed
			last |= bit
			continue
		default:
			key = keyOf(&c.all.Limits[rule], &c.all.items[rule], nil)
		}
		at := slices.IndexFunc(steps, func(s plannedStep) bool { return s.stepKey == key })
		if at < 0 {
			at, steps = len(steps), append(steps, plannedStep{stepKey: key})
		}
		steps[at].members |= 1 << position
	}
	if last != 0 {
		steps = append(steps, plannedStep{stepKey: stepKey{plain: true, last: true}, members: last})
	}
	return steps
}

// planTriples plans a command of triples for each hash slot, or one for all.
func (c *mixedCall) planTriples(members uint64, bySlot bool) []plannedStep {
	return c.plan(members, func(s *Status, it *item, p *policyCall) stepKey {
		switch {
		case s != nil && (s.Algorithm == Concurrency || c.limiter.remote != nil && !fitsTriple(s, it)):
			return stepKey{plain: true, number: int(s.position)}
		case !bySlot:
			return stepKey{number: -1}
		case s != nil:
			return stepKey{number: slot.Of(it.key)}
		}
		return stepKey{number: slot.Of([]byte(p.Key))}
	})
}

// planPlain plans for a store without triples: a step for each caller's policies, and one for each run of
// Limits.
func (c *mixedCall) planPlain(members uint64) []plannedStep {
	run := 0
	return c.plan(members, func(s *Status, _ *item, p *policyCall) stepKey {
		if s != nil {
			return stepKey{plain: true, number: run}
		}
		run++
		if p.limitsPlaces() { // CL.CHECK rejects it, which must not keep the others from the store
			return stepKey{plain: true, number: -2, caller: p.Key}
		}
		return stepKey{plain: true, number: -1, caller: p.Key}
	})
}

// planRejected returns a step for the policies among members that the store is known to reject, or has
// just rejected with err. It reports false if they are none or all, so that the step would gain nothing.
func (c *mixedCall) planRejected(members uint64, err error) (step plannedStep, ok bool) {
	for i := 0; i < len(c.all.policies) && bits.OnesCount64(members) > 1; i++ {
		p, cause := &c.all.policies[i], err
		if members&(1<<p.position) == 0 {
			continue
		}
		if err == nil || !store.RejectsPolicy(err, p.Name) {
			cause = c.limiter.rejectionOf(p, c.reserving)
		}
		if cause != nil {
			step.members, step.rejection = step.members|1<<p.position, cmp.Or(step.rejection, cause)
		}
	}
	step.plain = true
	return step, step.members != 0 && step.members != members
}

// planAll puts the policies that the store rejects first, since undoing those takes no round trip.
func (c *mixedCall) planAll() []plannedStep {
	remote, members := c.limiter.remote, uint64(1)<<len(c.isPolicy)-1
	if len(c.policies) == 0 && !c.reserving {
		return c.planPlain(members)
	}
	bySlot := remote != nil && remote.client.Clustered()
	if rejected, ok := c.planRejected(members, nil); ok {
		return append([]plannedStep{rejected}, c.planTriples(members&^rejected.members, bySlot)...)
	}
	return c.planTriples(members, bySlot)
}
