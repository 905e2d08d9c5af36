package service

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/limiter"
)

// This file asks the store about the policies that rules name.

// A policyFailure is a policy that the store has not decided.
type policyFailure struct {
	name string
	err  error
}

// isMistake reports whether the store rejects the policy, and has never accepted it.
func (f policyFailure) isMistake() bool { return errors.Is(f.err, limiter.ErrMisconfigured) }

func (f policyFailure) Error() string {
	if f.isMistake() {
		return fmt.Sprintf("the store rejects the policy %q: %v", f.name, f.err)
	}
	return fmt.Sprintf("the store has not accepted the policy %q yet: %v", f.name, f.err)
}

// checkPolicies makes a call that stores nothing with each policy and plan of the rules, which also teaches the
// Limiter their limits. It returns the failures in the order of their names.
func (s *service) checkPolicies(set *rules.Set) []policyFailure {
	var (
		calls  sync.WaitGroup
		mu     sync.Mutex
		failed = map[string]error{}
	)
	for name, plans := range set.Policies() {
		calls.Go(func() {
			for _, plan := range plans {
				// With the prefix, the caller fits the key pattern that cellgate's user needs anyway.
				d := s.limiter.Check(context.Background(), s.Store.KeyPrefix+"probe", limiter.Policy{Name: name, Plan: plan, Free: true})
				if d.Err != nil {
					mu.Lock()
					defer mu.Unlock()
					failed[name] = d.Err
					return
				}
			}
		})
	}
	calls.Wait()
	var failures []policyFailure
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		failures = append(failures, policyFailure{name, failed[name]})
	}
	return failures
}
