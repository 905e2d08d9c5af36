package local

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// A Usage is how a limit stood in the store. A window's must be of the present window.
type Usage struct {
	At      int64
	Tokens  int64 // that counted then
	RetryAt int64 // if the call was refused; otherwise 0
	ResetAt int64
}

// logSteps is the number of instants over which Raise spreads the tokens of a log.
const logSteps = 16

// maxStrictLog is the largest count of a log that must never admit too many, as that of a login.
const maxStrictLog = 16

// Raise gives a key the state that a usage describes, unless the key has used more already. The
// limit's period is in milliseconds.
func (t *Table) Raise(now int64, key []byte, limit gcra.Limit, usage Usage) {
	k := t.Key(key)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.engine.Advance(now)
	had, tat, err := t.engine.Standing(&k, &limit)
	if err != nil { // the decision that follows reports it
		return
	}
	switch {
	case !limit.Window:
		if usage.ResetAt > max(tat, t.engine.Now()) {
			t.engine.Store(k, usage.ResetAt)
		}
	case limit.HasTAT():
		if missing := usage.Tokens - used(had); missing > 0 {
			_ = t.engine.Debit(&k, &limit, missing, new(gcra.Decision)) // fails only if overdrawn
		}
	default:
		state := estimate(&limit, usage)
		if s, err := limitstate.Standing(state.Value, t.engine.Now(), &limit); err == nil && used(s) > used(had) {
			t.engine.StoreString(k, state.Value, engine.TATValue(state.EndNanos).ExpiryMillis)
		}
	}
	t.grew(key, &limit)
}

func used(s gcra.Standing) int64 { return s.Limit - s.Remaining + s.Owed }

// estimate returns a state of a log or a sliding counter that fits a usage. The store does not say
// when the tokens were taken, so estimate assumes a steady caller, but never shortens a refusal.
func estimate(limit *gcra.Limit, u Usage) (state limitstate.Change) {
	charge := func(at, tokens int64) {
		var next limitstate.Change
		err := limitstate.Decide(limitstate.Debit, state.Value, max(at, 0), limit, tokens, new(gcra.Decision), &next)
		if err == nil && next.Write == gcra.Store {
			state = next
		}
	}
	period := limit.Period * 1e6
	switch {
	case limit.Kind == gcra.Log:
		// The tokens come back evenly until ResetAt, beginning at RetryAt if there is one. In a strict log
		// they come back as late as they could.
		steps := min(u.Tokens, logSteps)
		for i := range steps {
			first := min(max(u.At+(u.ResetAt-u.At)/steps, u.RetryAt), u.ResetAt)
			back := u.ResetAt - (u.ResetAt-first)/max(steps-1, 1)*(steps-1-i)
			if limit.Count <= maxStrictLog && (i > 0 || u.RetryAt == 0) {
				back = u.ResetAt
			}
			charge(back-period, (u.Tokens+i)/steps)
		}
	case u.Tokens >= limit.Count || u.RetryAt != 0:
		charge(u.At, u.Tokens)
	default:
		charge(u.At-period, u.Tokens)
		previous, _ := limitstate.Standing(state.Value, u.At, limit)
		charge(u.At, u.Tokens-used(previous))
	}
	return state
}
