package plansync

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/policy"
)

const warnPostponed = "the billing day stays for now, because the month has just begun and would begin again; " +
	"a sync in two days or later changes it"

// A postponer finds the changes of a billing day that must wait, since they would give a second month. That is
// usual when a billing day first gets its time or its zone: 15 becomes 15T18:30 on the 15th or the 16th.
type postponer struct {
	file          *policy.Set
	now           time.Time
	before, after policy.Resolver
}

// mustWait reports whether a customer's change of the cycle, if there is one among the changes, must wait.
func (p *postponer) mustWait(has []assignment, changes []change) bool {
	// A first billing day is a purchase, which may well start a month.
	if !slices.ContainsFunc(changes, func(c change) bool { return c.kind == cycleColumn && c.from != "" }) {
		return false
	}
	// Both sides have the new plan, so that only the cycle differs.
	from, to, now := stored(applied(has, withoutCycle(changes))), stored(applied(has, changes)), p.now.UnixNano()
	for _, one := range p.file.Policies {
		old := p.before.Choose(p.file, one, nil, from, now).Limits
		for i, is := range p.after.Choose(p.file, one, nil, to, now).Limits {
			if c := is.Rule.Calendar; c != nil && c.Period == gcra.Month && beginsTwice(old[i].Rule.Calendar, c, now) {
				return true
			}
		}
	}
	return false
}

// beginsTwice reports whether the old month has begun, and the new one begins less than a day after it, at a
// time that is still to come or is recent enough for the server to take the month for a fresh one.
func beginsTwice(old, next *gcra.Calendar, now int64) bool {
	const day = int64(24 * time.Hour)
	first := old.End(now - 2*day)
	second := next.End(first)
	return first <= now && second-first < day && now <= second+day
}

func withoutCycle(changes []change) []change {
	return slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return c.kind == cycleColumn })
}
