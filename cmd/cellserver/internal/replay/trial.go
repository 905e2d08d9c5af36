package replay

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/keyspace"
)

// A judge decides calls, which come in the order of time.
type judge interface {
	refuses(accesslog.Call) (bool, error)
	// fresh returns a judge with the same limits that has seen no call.
	fresh() judge
}

// A trial counts what one rule or policy refuses.
type trial struct {
	name     string
	judge    judge
	spares   string     // the share of callers for which it is suggested, or ""
	refusals []refusals // by caller
	timeline timeline
}

type refusals struct{ calls, firstNanos int64 }

func (t *trial) add(calls []accesslog.Call, callers int) error {
	t.refusals = extend(t.refusals, callers)
	rule, isRule := t.judge.(*ruleJudge)
	for i, c := range calls {
		if isRule && i%keyspace.PreloadKeys == 0 {
			rule.preload(calls[i:min(len(calls), i+keyspace.PreloadKeys)])
		}
		isRefused, err := t.judge.refuses(c)
		if err != nil {
			return err
		}
		if isRefused {
			of := &t.refusals[c.Caller]
			of.calls, of.firstNanos = of.calls+1, cmp.Or(of.firstNanos, c.Nanos)
			t.timeline.add(c.Nanos, 1)
		}
	}
	return nil
}

// A store is an engine whose keys begin with a caller's index.
type store struct {
	*engine.Engine
	hasher keyspace.Hasher
}

func newStore() store {
	hasher := keyspace.NewHasher()
	return store{engine.New(hasher), hasher}
}

// setKey reuses the memory of the key.
func (s *store) setKey(key *engine.Key, caller int, suffix string) {
	name := append(binary.AppendUvarint(key.Bytes[:0], uint64(caller)), suffix...)
	*key = engine.Key{Hash: s.hasher.Sum(name), Bytes: name}
}

// A ruleJudge decides as CL.PTHROTTLE does.
type ruleJudge struct {
	rule     notation.Rule
	limit    gcra.Limit
	store    store
	key      engine.Key
	next     [keyspace.PreloadKeys]engine.Key
	decision gcra.Decision // on the last call
}

func newRuleJudge(rule notation.Rule) *ruleJudge {
	return &ruleJudge{rule: rule, limit: rule.Limit(), store: newStore()}
}

func (j *ruleJudge) fresh() judge { return newRuleJudge(j.rule) }

// cachedBytes is how large a store may be and still stay in the processor's cache.
const cachedBytes = 2 << 20

// preload fetches the counters of the next calls side by side. It changes no decision.
func (j *ruleJudge) preload(calls []accesslog.Call) {
	if j.store.Bytes() <= cachedBytes {
		return
	}
	for i, c := range calls {
		j.store.setKey(&j.next[i], c.Caller, "")
		j.store.Announce(&j.next[i])
	}
	j.store.Preload()
}

func (j *ruleJudge) refuses(c accesslog.Call) (bool, error) {
	j.store.Advance(c.Nanos)
	j.store.setKey(&j.key, c.Caller, "")
	err := j.store.Throttle(&j.key, &j.limit, c.Cost, &j.decision)
	return j.decision.Limited && !j.rule.Unlimited, err
}

func (r *replay) addRules(texts []string) error {
	for _, text := range texts {
		rule, err := notation.ParseInPolicy(text)
		if err == nil && rule.Concurrent {
			err = errConcurrent
		}
		if err != nil {
			return fmt.Errorf("--rule %q: %w", text, err)
		}
		if warning := notation.Warning(text); warning != "" {
			r.warnings = append(r.warnings, warning)
		}
		r.trials = append(r.trials, &trial{name: text, judge: newRuleJudge(rule)})
	}
	return nil
}

var errConcurrent = errors.New("a limit on requests in flight cannot be replayed")
