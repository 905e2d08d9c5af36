package policycmd

import (
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/internal/policy"
)

// This file keeps what aof-slack-percent leaves unwritten within its share when a caller's count falls.

// mayFall reports whether a caller's counts can fall without a command that changes its assignments:
// because one of them ends, or because the next call names another plan.
func mayFall(as policy.Assignments, usesCalledPlan bool) bool {
	return usesCalledPlan || slices.ContainsFunc(as, func(a limitstate.Assignment) bool { return a.EndMillis != limitstate.Lasting })
}

// writeSlack gives the AOF the counters that apply to the caller before or after the edit.
func (ed *edit) writeSlack() {
	if !ed.engine.HasSlack() {
		return
	}
	_, w := ed.service.on(&ed.key)
	for _, p := range ed.file.Policies {
		for _, as := range []policy.Assignments{ed.before, ed.after} {
			for _, l := range w.resolver.Choose(ed.file.Set, p, nil, as, ed.engine.Now()).Limits {
				if l.Rule.Window && l.Rule.Kind != gcra.Log {
					ed.engine.TellSlack(ed.service.counterKey(w, &ed.key, l.KeySuffix, l.Rule.Calendar))
				}
			}
		}
	}
}
