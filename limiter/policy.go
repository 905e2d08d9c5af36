package limiter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/policymemory"
)

// A Policy names a set of limits that the server keeps in its policy file, and says what a call costs
// in it. Only Name is required.
type Policy struct {
	// Name is the policy's name, in any case, without a plan.
	Name string

	// Key is the caller in this policy, such as the organisation of a user. It defaults to the id of the
	// call. A call may have a policy twice, for two callers.
	Key string

	// Plan is the caller's plan, if the program knows it. It may hold any bytes. A plan that is
	// assigned on the server comes first, and one that the policy lacks means the policy itself.
	Plan string

	// Cost is the number of tokens that this call takes from each limit. It defaults to 1.
	Cost int64

	// Free makes the call take no tokens, so that it is refused only while a limit has none left. Use
	// it before a cost that is reported to a [Reservation] or charged afterwards. Cost must be 0.
	Free bool

	// Fallback stands in for the policy's limits if the store fails before it has ever answered this Limiter
	// for the policy, and always in a Limiter without a URL. Their Key, Cost and Free are those of the call, an
	// empty Name is "fallback", and each one's OnFailure applies. None may be Verbatim. A Concurrency
	// limit stands in for a policy on requests in flight.
	Fallback []Limit

	// OnFailure decides if there is no Fallback either. FailOpen allows the call. FailLocal, the
	// default, has nothing to count by, and so refuses it. FailClosed refuses it in spite of a Fallback,
	// which then counts only in a Limiter without a URL, as in tests.
	OnFailure FailureMode
}

// ErrUnknownPolicy is wrapped by the Err of a call that names a policy which the store lacks, or, except
// in Reserve, one on requests in flight. That policy alone is then decided as if the store were down or,
// if the store has never decided it, as [ErrMisconfigured] says.
var ErrUnknownPolicy = errors.New("limiter: unknown policy")

// maxPolicyWord is longer than the name of any policy or plan, in bytes.
const maxPolicyWord = 256

// A policyCall is what a request, and then its Decision, knows about one of its policies.
type policyCall struct {
	Policy // with its defaults, Name in lower case, and Key as the store gets it
	last   policyAnswer

	position uint8 // as in a Status

	// These are for Settle.
	exempt  bool
	account account.Account
}

func (p *policyCall) caller() policymemory.Caller {
	return policymemory.Caller{ID: p.Key, Policy: p.Name, Plan: p.Plan}
}

// inTriple is argument for a triple, where a slash would make it a rule. No policy or plan has a slash or a space,
// so it stays unknown.
func (p *Policy) inTriple() string { return strings.ReplaceAll(p.argument(), "/", " ") }

// argument returns the policy and plan as a command has them.
func (p *Policy) argument() string {
	if p.Plan == "" {
		return p.Name
	}
	return p.Name + ":" + p.Plan
}

// Check is [Limiter.Allow] for policies: it takes each one's Cost from all of its limits for the
// identity id, or takes nothing if one limit refuses. The identity may hold any bytes. It is sent
// without [Config.Prefix], so that the server's plans, overrides and blocks for it apply, and as a
// hash if it is longer than 1,024 bytes. If [Policy.Key] gives the call several callers, it is decided
// as by [Limiter.Decide].
//
// The Decision has a Status for each limit, named "policy/limit". Shadow limits are left out, and an
// exempt identity has none. No refusal is cached, so a change on the server applies at once.
//
// If the store fails, Check goes on from its last reply to this Limiter for the identity and policy:
// with the same block or exemption, or the same limits, each under the failure mode that the policy
// file gives it. An identity without assignments gets the limits that the store last applied for this
// Plan, so a change of Plan takes effect, or else the policy's own. If no limits are known, [Policy.Fallback] decides.
func (l *Limiter) Check(ctx context.Context, id string, policies ...Policy) Decision {
	start := l.now()
	if !hasSeveralCallers(id, policies) {
		r := l.newRequest(start, 0)
		defer r.release()
		r.Err = r.preparePolicies(ctx, id, policies)
		if r.Err != nil || r.check(ctx) {
			l.observe(ctx, r.Decision, l.since(start))
			return r.Decision
		}
	}
	limits := make([]LimitOrPolicy, len(policies))
	for i, p := range policies {
		limits[i] = p
	}
	return l.newMixedCall(id, limits).check(ctx, start)
}

func hasSeveralCallers(id string, policies []Policy) bool {
	for i := 1; i < len(policies); i++ {
		if cmp.Or(policies[i].Key, id) != cmp.Or(policies[0].Key, id) {
			return true
		}
	}
	return false
}

// check decides on one caller's policies. It reports false, and takes nothing, if they need several steps
// because the store rejects one of them.
func (r *request) check(ctx context.Context) (decided bool) {
	if len(r.policies) == 0 {
		r.conclude()
		return true
	}
	if r.decideIfUnlisted() {
		return true
	}
	if r.remote == nil {
		r.checkWithoutStore()
		return true
	}
	several := len(r.policies) > 1
	for i := 0; i < len(r.policies) && several; i++ {
		if r.rejectionOf(&r.policies[i], false) != nil {
			return false
		}
	}
	r.timeout = max(r.timeout, r.config.PolicyTimeout)
	r.Err = r.checkInStore(ctx)
	switch {
	case r.Err == nil:
	case r.Err == ctx.Err():
		r.reportOnly(&r.policies[0])
	case several && errors.Is(r.Err, ErrUnknownPolicy):
		return false
	default:
		r.checkWithoutStore()
	}
	r.refundLate()
	r.oweUsage()
	return true
}

// ValidatePolicies is [Validate] for the policies of one call. It cannot tell whether the store has
// them.
func ValidatePolicies(policies ...Policy) error {
	r := request{Limiter: new(Limiter)}
	return r.addPolicies("", policies)
}

// preparePolicies checks the call, and looks up what is known of its policies. After an error, the
// only Status names the policy at fault, or else the first.
func (r *request) preparePolicies(ctx context.Context, id string, policies []Policy) error {
	if err := r.addPolicies(id, policies); err != nil {
		r.reportOnly(&r.policies[len(r.policies)-1])
		r.log.invalid(r.start, err)
		return err
	}
	err := ctx.Err()
	if r.closed.Load() {
		err = ErrClosed
	}
	if err != nil && len(policies) > 0 {
		r.reportOnly(&r.policies[0])
	}
	for i := 0; i < len(r.policies) && r.remote != nil; i++ {
		p := &r.policies[i]
		r.log.watch.Plan(p.Plan)
		if p.last = r.policyMemory().Recall(p.caller()); p.failsClosed() {
			r.timeout = max(r.timeout, r.closedTimeout)
		}
	}
	return err
}

// addPolicies stops after the first policy that is invalid.
func (r *request) addPolicies(id string, policies []Policy) error {
	r.policies = make([]policyCall, 0, min(len(policies), engine.MaxLimits))
	defer func(items, keys int) { r.items, r.keys = r.items[:items], r.keys[:keys] }(len(r.items), len(r.keys))
	for _, policy := range policies {
		fault := policy.fault()
		policy.Name, policy.Key = strings.ToLower(policy.Name), caller.Identity(cmp.Or(policy.Key, id))
		policy.Plan = policy.Plan[:min(len(policy.Plan), maxPolicyWord)] // it stays unknown
		if policy.Cost == 0 && !policy.Free {
			policy.Cost = 1
		}
		if len(r.policies) == engine.MaxLimits {
			fault = fmt.Sprintf("a call can have only %d policies", engine.MaxLimits)
		} else if slices.ContainsFunc(r.policies, func(p policyCall) bool { return p.Name == policy.Name && p.Key == policy.Key }) {
			fault = cmp.Or(fault, "the call has the policy twice for one caller")
		}
		if r.policies = append(r.policies, policyCall{Policy: policy}); fault != "" {
			return fmt.Errorf("%w: policy %.80q: %s", ErrInvalidLimit, policy.Name, fault)
		}
		for _, lim := range policy.Fallback { // a fault must show before an outage does
			s := r.policies[len(r.policies)-1].fallbackStatus(lim)
			if err := r.addItem(&s); err != nil {
				return err
			}
		}
	}
	return nil
}

// fault returns what is wrong with a policy, or "". It leaves the rules of Fallback to addItem.
func (p *Policy) fault() string {
	switch {
	case p.Name == "":
		return "Name is empty"
	case strings.Contains(p.Name, ":"):
		return "Name contains a colon; a plan goes in Plan"
	case len(p.Name) > maxPolicyWord || strings.ContainsFunc(p.Name, func(c rune) bool { return c <= ' ' || c > '~' }):
		return "Name must be at most 256 printable ASCII characters, without spaces"
	case p.Cost < 0:
		return "Cost is negative; Charge gives tokens back"
	case p.Free && p.Cost != 0:
		return "a Free call has no Cost"
	case p.OnFailure > FailClosed:
		return "unknown OnFailure"
	case slices.ContainsFunc(p.Fallback, func(lim Limit) bool { return lim.Verbatim }):
		return "a Fallback limit cannot be Verbatim"
	}
	return ""
}

// status returns the Status, as yet without figures, of one of the policy's limits in this call.
func (p *policyCall) status(lim Limit, rule string) Status {
	lim.Key, lim.Cost, lim.Free = p.Key, p.Cost, p.Free
	if lim.Algorithm == Concurrency {
		lim.Cost, lim.Free = 1, false
	}
	lim.setDefaults()
	return Status{Limit: lim, Policy: p.Name, Rule: rule, position: p.position}
}

// reportOnly gives the Decision a single Status for its policies, which stands for p and has no rule.
func (r *request) reportOnly(p *policyCall) *Status {
	r.Limits, r.Decisive = append(r.Limits[:r.rules:r.rules], p.status(Limit{Name: p.Name}, "")), r.rules
	return &r.Limits[r.rules]
}

// block refuses the call for a block or ban that ends after wait, or never if that is 0.
func (r *request) block(p *policyCall, source Source, wait time.Duration) {
	s := r.reportOnly(p)
	s.Source, s.Exceeded, s.RetryAfter = source, true, wait
	r.Blocked = true
	r.conclude()
}
