package limiter

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file has the policies on requests in flight. The store ties their places to a ticket. This process
// counts them too, in a Permit that the store does not know, so that it can decide in an outage.

// defaultLease is that of a rule in a reply which names none.
const defaultLease = time.Minute

func errNeedsReserve(policy string) error {
	return policyError(store.NeedsReserveError(policy))
}

func isPlacesRule(text string) bool { return strings.Contains(text, " concurrent") }

// policyWithPlaces returns the first policy in a reply that is on requests in flight, or "".
func policyWithPlaces(limits []store.PolicyLimit) string {
	for i := range limits {
		if isPlacesRule(limits[i].Rule) {
			return limits[i].Policy
		}
	}
	return ""
}

// parseReplyRule is parseRule for a policy's limit, which may be "5 concurrent" or "5 concurrent lease 30s".
func parseReplyRule(text string) (Limit, error) {
	if !isPlacesRule(text) {
		return parseRule(text)
	}
	text, lease, hasLease := strings.Cut(text, " lease ")
	rule, err := notation.ParseInPolicy(text)
	lim := Limit{Algorithm: Concurrency, Count: rule.Count, TTL: defaultLease}
	if err == nil && hasLease {
		lim.TTL, err = notation.ParseDuration(lease)
		lim.TTL = min(max(lim.TTL, minTTL), maxTTL) // as in any Limit; it only sets the pace of renewals
	}
	if err != nil {
		return Limit{}, err
	}
	return lim, nil
}

// leaseOf returns the shortest lease in a reply, or 0 if none of its limits is on requests in flight.
func leaseOf(limits []store.PolicyLimit) (lease time.Duration) {
	for i := range limits {
		if text := limits[i].Rule; isPlacesRule(text) {
			if lim, err := parseReplyRule(text); err == nil {
				lease = min(cmp.Or(lease, lim.TTL), lim.TTL)
			}
		}
	}
	return lease
}

// shortestTTL is leaseOf for the limits by which this process has decided.
func shortestTTL(limits []Status) (lease time.Duration) {
	for i := range limits {
		if lim := &limits[i]; lim.Algorithm == Concurrency {
			lease = min(cmp.Or(lease, lim.TTL), lim.TTL)
		}
	}
	return lease
}

func (p *Policy) fallsBackOnPlaces() bool {
	return slices.ContainsFunc(p.Fallback, func(lim Limit) bool { return lim.Algorithm == Concurrency })
}

// limitsPlaces reports whether the policy is on requests in flight, as far as this process knows.
func (p *policyCall) limitsPlaces() bool {
	if p.last.Rules != nil {
		return p.last.Rules.places
	}
	return p.account.State() != account.InStore && len(p.Fallback) > 0 &&
		!slices.ContainsFunc(p.Fallback, func(lim Limit) bool { return lim.Algorithm != Concurrency })
}

// placeKey names the caller's places in this process. It has no limit's name, which differs between the
// plans and the Fallback.
func (p *policyCall) placeKey() string {
	return string(appendKey(nil, "{}", &Limit{Name: p.Name, Key: p.Key, Algorithm: Concurrency}, whole))
}

// takePlacesLocally counts a place in each policy on requests in flight. Such limits of inLocal leave that
// list, and refuse the call if this process has its share of them. It reports false if the Limiter is closed.
func (r *request) takePlacesLocally() bool {
	for i := range r.policies {
		p := &r.policies[i]
		isPlace := func(s Status) bool { return s.position == p.position && s.Algorithm == Concurrency }
		first := slices.IndexFunc(r.Limits, isPlace)
		if first < 0 || r.refused() {
			continue
		}
		if r.permit == nil {
			if r.permit = r.newPermit(); r.permit == nil {
				return false
			}
			r.permits.running.Done()
		}
		capacityOf := func(i int) int64 { return r.Limits[i].localRule(r.config.LocalShare).Capacity() }
		capacity := int64(unlimited)
		for _, i := range r.inLocal {
			if isPlace(r.Limits[i]) {
				capacity = min(capacity, capacityOf(i))
			}
		}
		held, ok := r.permit.count(r.Limits[first].Name, p.placeKey(), capacity)
		r.inLocal = slices.DeleteFunc(r.inLocal, func(i int) bool {
			if !isPlace(r.Limits[i]) {
				return false
			}
			r.Limits[i].setPlaces(SourceLocal, !ok && held >= capacityOf(i), capacityOf(i), held)
			r.consider(i)
			return true
		})
	}
	return true
}

// shortenWaitForPlace corrects a refusal whose wait is that until a lease ends, since nearly all places
// are freed long before. Another limit may then have the longest wait, or a ban that has just begun.
func (r *request) shortenWaitForPlace(limits []store.PolicyLimit) {
	for i := range r.Limits {
		r.consider(i)
	}
	r.RetryAfter = r.Limits[r.Decisive].RetryAfter
	for i := 0; i < len(limits) && r.RetryAfter > 0; i++ {
		r.RetryAfter = max(r.RetryAfter, time.Duration(limits[i].BanMillis)*time.Millisecond)
	}
}
