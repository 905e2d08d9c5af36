package durability

import (
	"testing"
	"time"
)

func TestWatch(t *testing.T) {
	var (
		risky   = State{IsMaster: true, HasBudgets: true}
		withAOF = State{IsMaster: true, HasBudgets: true, HasAOF: true}
	)
	type step struct {
		after    time.Duration
		state    State
		atRisk   bool
		warnings int // so far
	}
	for name, steps := range map[string][]step{
		"once, after the grace":     {{0, risky, false, 0}, {Grace - 1, risky, false, 0}, {1, risky, true, 1}, {time.Hour, risky, true, 1}},
		"again when it begins anew": {{0, risky, false, 0}, {Grace, risky, true, 1}, {1, withAOF, false, 1}, {time.Hour, risky, false, 1}, {Grace, risky, true, 2}},
		"the AOF comes back":        {{0, risky, false, 0}, {Grace - 1, withAOF, false, 0}, {1, risky, false, 0}, {time.Hour, withAOF, false, 0}},
		"a replica":                 {{0, State{HasBudgets: true}, false, 0}, {time.Hour, State{HasBudgets: true}, false, 0}},
		"nothing to lose":           {{0, State{IsMaster: true}, false, 0}, {time.Hour, State{IsMaster: true}, false, 0}},
	} {
		var state State
		var uptime time.Duration
		warnings := 0
		w := Watch{State: func() State { return state }, Warn: func(string, ...any) { warnings++ }}
		for i, step := range steps {
			state, uptime = step.state, uptime+step.after
			if w.Check(uptime); w.AtRisk() != step.atRisk || warnings != step.warnings {
				t.Errorf("%s, step %d: at risk %v after %d warnings, want %+v", name, i, w.AtRisk(), warnings, step)
			}
		}
	}
}
