package usage

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/describe"
)

// listed is how many reasons a verdict spells out.
const listed = 3

// What happens to a next call that costs 1.
const (
	passes  = "passes"
	refused = "refused"
	unknown = "unknown"
)

// A verdict says whether the next call passes, and why.
type verdict struct {
	NextCall string   `json:"next_call"`
	Title    string   `json:"verdict"`
	Reasons  []string `json:"reasons"`
}

func (c *caller) judge(now time.Time) {
	switch {
	case len(c.Policies) == 0:
		c.verdict = verdict{unknown, "This server has no policies", []string{"What is stored for this caller has no effect until it has a policy file again."}}
	case c.Blocked != 0:
		c.verdict = verdict{refused, "Blocked", []string{"Every call through a policy is refused " + c.endOfBlock(now) + "."}}
	case c.Exempt != 0:
		c.verdict = verdict{passes, "Exempt from all limits", []string{"Every call through a policy passes, and none is counted."}}
	default:
		c.verdict = c.byLimits(now)
	}
}

func (c *caller) endOfBlock(now time.Time) string {
	var millis int64
	for _, a := range c.Assignments {
		if a.Kind == "block" && a.EndsInMillis == 0 {
			return "until someone unblocks this caller"
		} else if a.Kind == "block" {
			millis = max(millis, a.EndsInMillis)
		}
	}
	return describe.Until(now, millis)
}

func (c *caller) byLimits(now time.Time) (v verdict) {
	var refusing []policy
	var off []string
	for _, p := range c.Policies {
		if p.isOff() {
			off = append(off, strconv.Quote(p.Name))
		} else if p.RefusedBy != "" {
			refusing = append(refusing, p)
		}
	}
	const passing = "The next call through a policy passes"
	switch caveat, warnings := c.warnings(); {
	case len(refusing) == 1:
		v = verdict{refused, "The next call is refused by the policy " + strconv.Quote(refusing[0].Name), []string{refusing[0].reason(now)}}
	case len(refusing) > 1:
		var reasons []string
		for _, p := range refusing {
			reasons = append(reasons, p.Name+": "+p.reason(now))
		}
		v = verdict{refused, "The next call is refused by " + describe.Plural(int64(len(refusing)), "policy"), shorten(reasons, "policy")}
	case len(c.byPlan) > 0:
		v = verdict{unknown, "The next call depends on the plan that it names", c.byPlan}
	case len(off) == len(c.Policies):
		v = verdict{refused, "The next call is refused", nil}
	case len(warnings) > 0:
		v = verdict{passes, passing + caveat, shorten(warnings, "limit")}
	case !c.isKnown():
		v = verdict{passes, "No policy has anything stored for this ID", []string{
			"Either it has made no calls lately, or the name is another: capitals and spaces count, and a key needs its whole name.",
		}}
	case len(off) > 0:
		v = verdict{passes, passing + ", unless that policy is switched off", nil}
	default:
		v = verdict{passes, passing, []string{}}
	}
	if len(refusing) > 0 {
		c.Assumptions = append(c.Assumptions, c.byPlan...)
	}
	if len(off) > listed {
		off = []string{describe.Plural(int64(len(off)), "policy")}
	}
	if len(off) > 0 {
		v.Reasons = append(v.Reasons, "A limit of 0 refuses all calls in "+strings.Join(off, ", ")+".")
	}
	return v
}

func shorten(reasons []string, noun string) []string {
	if len(reasons) <= listed {
		return reasons
	}
	return append(reasons[:listed], "And "+describe.Plural(int64(len(reasons)-listed), "more "+noun)+".")
}

func (p policy) reason(now time.Time) string {
	if p.RefusedBy == "ban" {
		text := "Banned for going over a limit. The ban ends " + describe.When(now, p.BanEndsInMillis) + "."
		if p.RetryAfterMillis < 0 || p.RetryAfterMillis > p.BanEndsInMillis {
			text += " The limit is still used up then. " + passAgain(now, p.RetryAfterMillis)
		}
		return text
	}
	i := slices.IndexFunc(p.Limits, func(l limit) bool { return l.Name == p.Decisive })
	if i < 0 { // a node of a later version may know more reasons
		return "The reason is: " + p.RefusedBy + "."
	}
	l, topUp := p.Limits[i], ""
	if l.LeaseMillis > 0 {
		return "The limit of " + l.inWords() + " is reached. Calls pass again when a running request ends."
	}
	if l.Extra > 0 {
		topUp = ", and so is the top-up of " + describe.Number(l.Extra)
	}
	return "The limit of " + l.inWords() + " is used up" + topUp + ". " + passAgain(now, p.RetryAfterMillis)
}

func passAgain(now time.Time, millis int64) string {
	if millis < 0 {
		return "Waiting will not help."
	}
	return "Calls pass again " + describe.When(now, millis) + "."
}

// warnings says why a call that costs more than 1 may be refused. The caveat continues the title.
func (c *caller) warnings() (caveat string, lines []string) {
	left := func(l limit) string {
		return " It has " + describe.Number(l.Remaining) + " left, and refuses a call that costs more."
	}
	limits := map[string]limit{}
	var low []string
	for _, p := range c.Policies {
		for _, l := range p.Limits {
			subject := p.Name + " " + l.Name
			limits[subject] = l
			if l.isNearlyUsed() {
				caveat, low = " if it is small", append(low, subject)
			}
		}
	}
	for _, k := range c.refusals {
		who := map[string]string{"block": "A block", "ban": `A ban in "` + k.Limit + `"`, "limit": `The limit "` + k.Limit + `"`}[k.Reason]
		line := cmp.Or(who, "A limit") + " refused about " + describe.Plural(*k.Score, "call") + " in the last few minutes."
		if l := limits[k.Limit]; l.Remaining > 0 && l.LeaseMillis == 0 {
			line += left(l)
		}
		lines, low = append(lines, line), slices.DeleteFunc(low, func(subject string) bool { return subject == k.Limit })
	}
	for _, subject := range low {
		lines = append(lines, `The limit "`+subject+`" is nearly used up.`+left(limits[subject]))
	}
	if len(c.refusals) > 0 {
		caveat += ", but recent calls were refused"
	}
	return caveat, lines
}
