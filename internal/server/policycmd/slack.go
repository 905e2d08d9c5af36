package policycmd

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/server/argv"
)

// This file keeps what aof-slack-percent leaves unwritten within its share when a caller's count falls.

// lowestCount returns how far a caller's count can fall without a command that changes its assignments:
// because one of them ends, or because the next call names another plan. It returns 0 if it cannot.
func lowestCount(l *policy.Limit, as policy.Assignments, usesCalledPlan bool) (lowest uint32) {
	if usesCalledPlan {
		lowest = l.LowestCount
	}
	for i := range as {
		if _, _, isExtra := policy.ToppedUp(as[i].Subject); isExtra {
			return 1 // it also opens a plan with a count of 0
		}
		if as[i].EndMillis != limitstate.Lasting {
			lowest = l.LowestCount
		}
	}
	return lowest
}

// writeSlack gives the AOF the caller's counters before an edit. Those that apply only afterwards were
// written when they last ceased to apply, or were held to the lowest count of any plan, below which only
// an override can go.
func (ed *edit) writeSlack() {
	if !ed.engine.HasSlack() {
		return
	}
	ed.writeCounters(ed.before)
	if argv.Is(ed.call.Args[2], "LIMIT") {
		ed.writeCounters(ed.after)
	}
}

func (ed *edit) writeCounters(as policy.Assignments) {
	_, w := ed.service.on(&ed.key)
	for _, p := range ed.file.Policies {
		for _, l := range w.resolver.Choose(ed.file.Set, p, nil, as, ed.engine.Now()).Limits {
			if l.Rule.Window && l.Rule.Kind != gcra.Log {
				ed.engine.TellSlack(ed.service.counterKey(&ed.key, l.KeySuffix))
			}
		}
	}
}
