package policy

import (
	"fmt"

	"github.com/cellserver/cellserver/internal/limitstate"
)

// NoteNewCounts completes a change of the plan, the billing day or an override. For each limit that
// leaves a counter with usage, it notes that the new counter lacks the calls until now, so that their
// refunds are not taken from it. The note ends when the new counter takes no such refund anyway.
func (ac Account) NoteNewCounts(before, after Assignments) Assignments {
	nowMillis := ac.Now / nanosPerMilli
	var was []*Limit
	for _, p := range ac.Set.Policies {
		was = append(was[:0], ac.Resolver.Choose(ac.Set, p, nil, before, ac.Now).Limits...)
		for _, l := range ac.Resolver.Choose(ac.Set, p, nil, after, ac.Now).Limits {
			old, _ := Named(was, []byte(l.Name))
			if old == nil || old == l || !l.Rule.Window || SameCounter(old, l) || ac.Used(old) == 0 {
				continue
			}
			subject, since := missedSubject+l.Policy+":"+l.Name, int64(0)
			if note := before.Find(subject); note != nil && ac.Used(l) > 0 { // it returns to a counter
				_, since, _ = readMissed(note)
			}
			end := nowMillis + 2*l.Rule.Period.Milliseconds() // a sliding counter lasts for two periods
			if l.Rule.Calendar != nil {
				end = endOf(l.Rule.Calendar, ac.Now)
			}
			value := fmt.Appendf(nil, "%d %d %s", since, nowMillis, periodOf(l))
			after = after.With(limitstate.Assignment{Subject: []byte(subject), Value: value, EndMillis: end})
		}
	}
	return after
}

// Missed reports whether a call at that time, in Unix ns, was counted in another counter than the limit's.
func (as Assignments) Missed(l *Limit, at int64) bool {
	if len(as) == 0 || !l.Rule.Window {
		return false
	}
	note := as.Find(missedSubject + l.Policy + ":" + l.Name)
	if note == nil {
		return false
	}
	since, until, period := readMissed(note)
	return since <= at/nanosPerMilli && at/nanosPerMilli < until && isPeriodOf(period, l)
}

func readMissed(note *limitstate.Assignment) (since, until int64, period []byte) {
	first, rest := cutWord(note.Value)
	second, period := cutWord(rest)
	return number(first), number(second), period
}
