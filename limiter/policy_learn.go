package limiter

import (
	"crypto/rand"
	"time"

	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/limiter/internal/policymemory"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file learns a policy's own limits for an outage. A reply shows them only if its caller has no
// assignments and names no plan, and a process may never have such a caller.

// forbiddenPause is how long a policy is not asked for after the user was not permitted to.
const forbiddenPause = time.Minute

// learnLimits asks in the background for the limits of p's plan and of the policy itself, unless they are fresh.
func (r *request) learnLimits(p *policyCall) {
	// Only a command with a ticket takes a policy on requests in flight, which one without known limits may be.
	rules := p.last.Rules
	withTicket := r.acquiring && (rules == nil || rules.places || len(rules.counted) == 0)
	for _, plan := range [...]string{p.Plan, ""} {
		if r.policyMemory().ClaimQuestion(p.Name, plan, r.start) {
			go r.askForLimits(Policy{Name: p.Name, Key: p.Key + caller.NobodySuffix, Plan: plan}, withTicket)
		}
		if plan == "" {
			return
		}
	}
}

// askForLimits charges nothing to p.Key, and remembers the limits in the reply. No call depends on it, so an
// error is reported nowhere.
func (l *Limiter) askForLimits(p Policy, withTicket bool) {
	var call *store.Call
	if withTicket {
		call = l.remote.triplesCommand([]triple{{Charge: charge{Key: p.Key}, Limit: p.inTriple()}}, "CL.SETTLE", rand.Text(), "1", "0")
	} else {
		call = l.remote.policyCommand("CL.CHARGE", p.Key)
		call.Args = append(call.Args, p.argument(), "0")
	}
	defer call.Release()
	call.Admission, call.Unreported = store.Always, true
	asked, memory := l.now(), l.policyMemory()
	call.Start()
	if _, err := call.Wait(l.remote.lifetime, l.epoch.Add(asked+l.longTimeout())); err != nil {
		if store.Replied(err, "NOPERM") {
			memory.PostponeQuestion(p.Name, p.Plan, asked+forbiddenPause)
		}
		return
	}
	var limits []*store.PolicyLimit
	for i := range call.Limits() {
		if limits = append(limits, &call.Limits()[i]); limits[i].Assigned {
			return // somebody has given this name assignments after all
		}
	}
	if rules := rulesOf(memory, p.Name, limits); len(limits) > 0 && !rules.unreadable {
		memory.RememberPlan(policymemory.Caller{Policy: p.Name, Plan: p.Plan}, asked, rules)
	}
}
