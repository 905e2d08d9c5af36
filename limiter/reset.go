package limiter

import (
	"context"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/limiter/internal/lastanswer"
)

// Reset forgets what the limits have counted, in the store and in this Limiter, so that they are
// full again. Other Limiters may go on refusing from their deny caches for up to a second. A
// Concurrency limit cannot be reset: its places are freed by Release, or expire.
//
// It waits for the store until ctx ends, and at most [Config.ConnectTimeout] or [Config.Timeout],
// whichever is longer. After an error of the store, this Limiter has forgotten its own counts and
// kept charges all the same, and does not send the reset later.
func (l *Limiter) Reset(ctx context.Context, limits ...Limit) error {
	var wholeKeys, keys [][]byte
	for _, lim := range limits {
		lim.setDefaults()
		if err := lim.validate(); err != nil {
			return err
		}
		if lim.Algorithm == Concurrency {
			return errNeedsAcquire(lim.Name)
		}
		key := appendKey(nil, l.config.Prefix, &lim, whole)
		wholeKeys = append(wholeKeys, key)
		if lim.Split <= 1 {
			keys = append(keys, key)
			continue
		}
		for part := range lim.Split {
			keys = append(keys, appendKey(nil, l.config.Prefix, &lim, part))
		}
	}
	if l.closed.Load() {
		return ErrClosed
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	for _, key := range wholeKeys {
		l.forgetCount(key)
	}
	if l.remote == nil {
		return nil
	}
	l.outbox.Forget(func(c *charge) bool {
		return c.Policy == "" && slices.ContainsFunc(keys, func(key []byte) bool { return string(key) == c.Key })
	})
	commands := make([][]string, len(keys))
	for i, key := range keys {
		commands[i] = []string{"DEL", string(key)}
	}
	err := l.remote.doEach(ctx, commands, l.now()+l.longTimeout())
	for _, key := range keys {
		l.forgetRefusal(l.hash(key))
		l.leases.Discard(l.hash(key))
	}
	return err
}

// ResetPolicies is [Limiter.Reset] for policies: it forgets what the identity id has used of each,
// under any plan, and lifts its bans there. Assignments and blocks stay. Without policies it does
// nothing.
func (l *Limiter) ResetPolicies(ctx context.Context, id string, policies ...Policy) error {
	r := l.newRequest(l.now(), 0)
	defer r.release()
	if err := r.preparePolicies(ctx, id, policies); err != nil {
		return err
	}
	var commands [][]string
	for i := range r.policies {
		p := &r.policies[i]
		for _, s := range p.localLimits(l) {
			l.forgetCount(appendKey(nil, l.prefixOf(&s), &s.Limit, whole))
		}
		if l.remote == nil {
			continue
		}
		l.policyMemory().EndBan(p.caller(), r.start)
		l.outbox.Forget(func(c *charge) bool {
			name, _, _ := strings.Cut(c.Policy, ":")
			return name == p.Name && c.Key == p.Key
		})
		commands = append(commands, []string{"CL.RESET", p.Key, p.Name})
	}
	if commands == nil {
		return nil
	}
	return policyError(l.remote.doEach(ctx, commands, r.start+l.longTimeout()))
}

// localLimits returns the limits by which l may have counted the identity in the policy.
func (p *policyCall) localLimits(l *Limiter) (limits []Status) {
	for _, lim := range p.Fallback {
		limits = append(limits, p.fallbackStatus(lim))
	}
	if l.remote == nil {
		return limits
	}
	known := l.policyMemory().AllRules(p.Name)
	if p.last.Rules != nil && !slices.Contains(known, p.last.Rules) {
		known = append(known, p.last.Rules)
	}
	for _, rules := range known {
		for _, lim := range rules.limits {
			limits = append(limits, p.status(lim.Limit, lim.text))
		}
	}
	return limits
}

// forgetCount forgets a limit's count in process, and the answer from which that would go on.
func (l *Limiter) forgetCount(wholeKey []byte) {
	if l.answers != nil {
		l.answers.Take(l.hash(wholeKey), func(lastanswer.Answer) {})
	}
	l.local.Delete(wholeKey)
}
