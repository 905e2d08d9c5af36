package service

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

// This file decides which rules apply.

// recheckInterval is how often the store is asked about a policy that it has not decided.
const recheckInterval = 500 * time.Millisecond

// loaded is the state of the rules.
type loaded struct {
	mu        sync.Mutex
	inUse     *rules.Set
	unchecked bool       // the store has not decided every policy of inUse
	held      *rules.Set // the latest rules, while they wait for the store to accept their policies
}

// load applies the result of reading rules, unless it is an error or they do not compile. Without mayRemove,
// it also rejects rules that would leave a domain without limits, as a file that is cut off does. Rules that
// are held back for a policy are no error, since they apply later.
func (s *service) load(files []*rules.File, err error, mayRemove bool) error {
	s.loaded.mu.Lock()
	defer s.loaded.mu.Unlock()
	s.loaded.held = nil
	if err != nil {
		return err
	}
	set, err := Compile(files, s.Settings)
	if err != nil {
		return err
	}
	for rule := range set.Rules() {
		if rule.Named != nil && s.Store.URL == "" {
			return fmt.Errorf("%s: the rule names a policy, which only a store has; give --store", rule.Position)
		}
	}
	if !mayRemove {
		if removals := s.loaded.inUse.Removals(set); removals != nil {
			return fmt.Errorf("they would remove %s. If that is a mistake, fix the files before the next restart, which would apply them. "+
				"To apply them now, send SIGHUP to each cellgate", strings.Join(removals, ", "))
		}
	}
	if err := s.applyOrHold(set); err != nil {
		s.reportRejected(err)
	}
	return nil
}

// reload is load for a running service, which reports faults and goes on.
func (s *service) reload(files []*rules.File, err error, mayRemove bool) error {
	if err = s.load(files, err, mayRemove); err != nil {
		s.reportRejected(err)
	}
	return err
}

func (s *service) reportRejected(err error) {
	for fault := range strings.SplitSeq(err.Error(), "\n") {
		s.log.Error("rejected the new rules; the old ones stay", "error", fault)
	}
	s.metrics.Rejected()
}

// applyOrHold applies valid rules, or returns why it holds them back. All instances reload together, so a
// mistyped policy would take all out of service. Therefore a new policy waits until the store has accepted it,
// also while the store is down. The first rules apply in any case. The caller holds the lock.
func (s *service) applyOrHold(set *rules.Set) error {
	failures := s.checkPolicies(set)
	if old := s.loaded.inUse; old != nil && len(failures) > 0 {
		var reasons []error
		known := old.Policies()
		for _, f := range failures {
			if f.isMistake() || known[f.name] == nil {
				reasons = append(reasons, f)
			}
		}
		if reasons != nil {
			s.loaded.held = set
			return errors.Join(reasons...)
		}
	}
	for _, warning := range set.Warnings {
		s.log.Warn("check the rules", "warning", warning)
	}
	domains := set.Domains()
	if len(domains) == 0 {
		s.log.Warn("there are no rules, so every request passes")
	}
	s.loaded.inUse, s.loaded.held = set, nil
	s.notePolicies(failures)
	s.gate.SetRules(set)
	s.health.setRules(set)
	s.metrics.Loaded(set)
	s.log.Info("loaded the rules", "domains", len(domains))
	return nil
}

// notePolicies is given the failures of the policies in use. The caller holds the lock.
func (s *service) notePolicies(failures []policyFailure) {
	var mistakes []string
	for _, f := range failures {
		if f.isMistake() {
			mistakes = append(mistakes, f.Error())
		}
	}
	s.loaded.unchecked = len(failures) > 0
	s.health.setPolicyMistakes(strings.Join(mistakes, "\n"))
}

// recheckPolicies runs until ctx ends. It needs no requests, since an instance that is unhealthy gets none.
func (s *service) recheckPolicies(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(recheckInterval):
		}
		s.loaded.mu.Lock()
		if s.loaded.held != nil {
			_ = s.applyOrHold(s.loaded.held) // load has reported why they wait
		}
		if s.loaded.unchecked {
			s.notePolicies(s.checkPolicies(s.loaded.inUse))
		}
		s.loaded.mu.Unlock()
	}
}
