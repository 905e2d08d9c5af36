package verdict

import (
	"cmp"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

// listed is how many reasons a verdict spells out.
const listed = 3

// What happens to a next call that costs 1.
const (
	Passes  = "passes"
	Refused = "refused"
	Unknown = "unknown"
)

// A Verdict says whether the next call passes, and why.
type Verdict struct {
	NextCall string   `json:"next_call"`
	Title    string   `json:"verdict"`
	Reasons  []string `json:"reasons"`
}

// Judge sets the caller's Verdict. It describes a call that costs 1.
func (c *Caller) Judge(w Wording) {
	switch {
	case len(c.Policies) == 0:
		c.Verdict = Verdict{Unknown, "This server has no policies", []string{"What is stored for this " + w.Caller + " has no effect until it has a policy file again."}}
	case c.Blocked != 0:
		c.Verdict = Verdict{Refused, "Blocked", []string{"Every call through a policy is refused " + c.endOfBlock(w) + "."}}
	case c.Exempt != 0:
		c.Verdict = Verdict{Passes, "Exempt from all limits", []string{"Every call through a policy passes, and none is counted."}}
	default:
		c.Verdict = c.byLimits(w)
	}
}

// endOfBlock goes by the block that ends last, since the caller is refused for as long as any is left.
func (c *Caller) endOfBlock(w Wording) string {
	var millis int64
	for _, a := range c.Assignments {
		if a.Kind == "block" && a.EndsInMillis == 0 {
			return "until someone unblocks this " + w.Caller
		} else if a.Kind == "block" {
			millis = max(millis, a.EndsInMillis)
		}
	}
	return w.Until(millis)
}

func (c *Caller) byLimits(w Wording) (v Verdict) {
	var refusing []Policy
	var off []string
	for _, p := range c.Policies {
		if p.IsOff() {
			off = append(off, w.quote(p.Name))
		} else if p.RefusedBy != "" {
			refusing = append(refusing, p)
		}
	}
	const passing = "The next call through a policy passes"
	switch caveat, warnings := c.warnings(w); {
	case len(refusing) == 1:
		v = Verdict{Refused, "The next call is refused by the policy " + w.quote(refusing[0].Name), []string{refusing[0].Reason(w)}}
	case len(refusing) > 1:
		var reasons []string
		for _, p := range refusing {
			reasons = append(reasons, p.Name+": "+p.Reason(w))
		}
		v = Verdict{Refused, "The next call is refused by " + describe.Plural(int64(len(refusing)), "policy"), shorten(reasons, "policy")}
	case len(c.ByPlan) > 0:
		v = Verdict{Unknown, "The next call depends on the plan that it names", c.ByPlan}
	case len(off) == len(c.Policies):
		v = Verdict{Refused, "The next call is refused", nil}
	case len(warnings) > 0:
		v = Verdict{Passes, passing + caveat, shorten(warnings, "limit")}
		c.HasWarnings = true
	case !c.IsKnown():
		v = Verdict{Passes, "No policy has anything stored for this ID", []string{
			"Either it has made no calls lately, or the name is another: capitals and spaces count, and a key needs its whole name.",
		}}
	case len(off) > 0:
		v = Verdict{Passes, passing + ", unless that policy is switched off", nil}
	default:
		v = Verdict{Passes, passing, []string{}}
	}
	if len(refusing) > 0 {
		c.Assumptions = append(c.Assumptions, c.ByPlan...)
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

// Reason says why the policy refuses the next call, and until when.
func (p Policy) Reason(w Wording) string {
	if p.RefusedBy == "ban" {
		text := "Banned for going over a limit. The ban ends " + w.When(p.BanEndsInMillis) + "."
		if p.RetryAfterMillis < 0 || p.RetryAfterMillis > p.BanEndsInMillis {
			text += " The limit is still used up then. " + w.PassAgain(p.RetryAfterMillis)
		}
		return text
	}
	i := slices.IndexFunc(p.Limits, func(l Limit) bool { return l.Name == p.Decisive })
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
	return "The limit of " + l.inWords() + " is used up" + topUp + ". " + w.PassAgain(p.RetryAfterMillis)
}

// warnings says why a call that costs more than 1 may be refused. The caveat continues the title.
func (c *Caller) warnings(w Wording) (caveat string, lines []string) {
	left := func(l Limit) string {
		return " It has " + describe.Number(l.Remaining) + " left, and refuses a call that costs more."
	}
	limits := map[string]Limit{}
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
	for _, k := range c.Refusals {
		who := map[string]string{"block": "A block", "ban": "A ban in " + w.quote(k.Limit), "limit": "The limit " + w.quote(k.Limit)}[k.Reason]
		line := cmp.Or(who, "A limit") + " refused about " + describe.Plural(*k.Score, "call") + " in the last few minutes."
		if l := limits[k.Limit]; l.Remaining > 0 && l.LeaseMillis == 0 {
			line += left(l)
		}
		lines, low = append(lines, line), slices.DeleteFunc(low, func(subject string) bool { return subject == k.Limit })
	}
	for _, subject := range low {
		lines = append(lines, "The limit "+w.quote(subject)+" is nearly used up."+left(limits[subject]))
	}
	if len(c.Refusals) > 0 {
		caveat += ", but recent calls were refused"
	}
	return caveat, lines
}
