package policy

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// IsSuspended reports whether an assignment is an extra whose limit has a period to which it does not move.
func (ac Account) IsSuspended(a *limitstate.Assignment, as Assignments) bool {
	if _, _, isExtra := ToppedUp(a.Subject); !isExtra {
		return false
	}
	l := ac.reachable(a.Subject, as)
	return l != nil && !ac.applies(a, l) && !isStray(a, l, ac.Now)
}

// Warning returns sentences on all that keeps an identity from getting an extra in full, or "" if nothing
// does or the assignment is no extra.
func (ac Account) Warning(a *limitstate.Assignment, as Assignments) string {
	if _, _, isExtra := ToppedUp(a.Subject); !isExtra {
		return ""
	}
	var sentences []string
	say := func(format string, args ...any) { sentences = append(sentences, fmt.Sprintf(format, args...)) }
	x := readExtra(a)
	if x.sum < x.largestSum {
		say("A later command has lowered the top-up from %d to %d.", x.largestSum, x.sum)
	}
	if x.gone > 0 {
		say("Of the top-up of %d, %d count towards an earlier period, so it raises the limit by %d.", x.sum, x.sum-x.amount(), x.amount())
	}
	if x.amount() == 0 {
		return strings.Join(sentences, " ")
	}
	if x.end < x.latestEnd {
		say("The top-up now ends at %s in place of %s.", describeTime(x.end), describeTime(x.latestEnd))
	} else if x.isMeantForLater() {
		say("The top-up ends with its period, at %s, although its command gave %s.", describeTime(x.end), describeTime(x.givenEnd))
	}
	if ac.limitOf(a.Subject, as) == nil {
		say("The top-up does not apply, because the policy file lacks its limit.")
	} else if ac.reachable(a.Subject, as) == nil {
		say("The top-up does not apply, because the assigned plan lacks its limit.")
	}
	misses := func(l *Limit) bool { return l != nil && !l.Rule.Unlimited && !ac.applies(a, l) }
	for i, s := range ac.outlook(a, as) {
		if !misses(s.limit) || isStray(a, s.limit, ac.Now) {
			continue
		}
		if i == 0 {
			say("The top-up is suspended while the limit is %s, because it belongs to %s.", s.limit.Rule, x.describePeriod())
		} else {
			say("The top-up will be suspended at %s, when the limit becomes %s.", describeTime(s.from), s.limit.Rule)
		}
		return strings.Join(sentences, " ")
	}
	if plan, l := ac.calledPlan(a, as, misses); l != nil {
		say("Calls that name the plan %s do not get the top-up, because their limit is %s.", plan, l.Rule)
	}
	return strings.Join(sentences, " ")
}

// calledPlan returns the first plan that calls can name whose limit misses an extra, and that limit.
func (ac Account) calledPlan(a *limitstate.Assignment, as Assignments, misses func(*Limit) bool) (string, *Limit) {
	policyName, name, _ := ToppedUp(a.Subject)
	if p := ac.Set.Policy(policyName); p != nil {
		var tried *Limit // most plans differ only in their counts, and there can be hundreds
		for _, line := range p.lines {
			if line.Plan == "" || line.Name != string(name) || line.Rule.Unlimited || tried != nil && countAlike(tried, line) {
				continue
			}
			if l, _ := Named(ac.Resolver.Choose(ac.Set, p, []byte(line.Plan), as, ac.Now).Limits, name); misses(l) {
				return line.Plan, l
			}
			tried = line
		}
	}
	return "", nil
}

// isMeantForLater reports whether the given end covers the whole of the next period, as that of a top-up
// does which was sent too early. A billing system's periods often end some hours after ours.
func (x *extra) isMeantForLater() bool {
	c, err := calendar.Parse([]byte(x.period))
	return err == nil && x.end < x.givenEnd && x.givenEnd != limitstate.Lasting && x.givenEnd >= endOfNext(c, x.end)
}

func endOfNext(c *gcra.Calendar, endMillis int64) int64 {
	return endOf(uncached(c), min(endMillis, math.MaxInt64/nanosPerMilli)*nanosPerMilli)
}

func (x *extra) describePeriod() string {
	switch x.period {
	case "":
		return "another period"
	case noCalendar:
		return "a window outside the calendar"
	}
	return fmt.Sprintf("the period %q", x.period)
}

func describeTime(unixMillis int64) string {
	return time.UnixMilli(unixMillis).UTC().Format(time.RFC3339)
}
