package usage

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/term"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/policy/verdict"
)

// maxIdlePolicies is up to how many policies the table also has those that the caller does not use.
const maxIdlePolicies = 10

type report struct {
	Name    string          `json:"name"` // as describe.Name writes it
	Caller  *verdict.Caller `json:"caller,omitempty"`
	Key     *key            `json:"key,omitempty"`
	Similar []string        `json:"similar_keys,omitempty"`
	Notes   []string        `json:"notes"`

	words verdict.Wording
}

// dropUnknown keeps both the caller and the key only if both exist.
func (r *report) dropUnknown() {
	switch {
	case r.Caller == nil || r.Key == nil:
	case !r.Caller.IsKnown() && (r.Key.isKnown() || len(r.Caller.Policies) == 0):
		r.Caller = nil
	case !r.Key.isKnown():
		r.Key = nil
	}
}

// WriteText prints the report for people.
func (r *report) WriteText(out io.Writer) {
	if c := r.Caller; c != nil {
		writeVerdict(out, "Caller "+r.Name, c.Verdict)
		for _, assumption := range c.Assumptions {
			term.Paragraph(out, "  ", assumption)
		}
		writeLimits(out, c)
		for i, a := range c.Assignments {
			if i == 0 {
				fmt.Fprintln(out, "\nAssigned:")
			}
			term.Paragraph(out, "- ", inWords(a, r.words))
		}
	}
	if k := r.Key; k != nil {
		if r.Caller != nil {
			fmt.Fprintln(out)
		}
		writeVerdict(out, "Key "+r.Name, k.Verdict)
		if s := k.Standing; s != nil {
			fmt.Fprintln(out)
			term.Table(out, []string{"RULE", ">USED", ">LEFT", "RESETS IN"}, [][]string{
				{s.Rule, describe.Number(s.Used), describe.Number(s.Remaining), resetsIn(s.ResetAfterMillis)},
			})
		}
	}
	if len(r.Similar) > 0 {
		fmt.Fprintf(out, "\nRecently refused keys that contain this name:\n  %s\n", strings.Join(r.Similar, "\n  "))
	}
	term.Notes(out, r.Notes)
}

func writeVerdict(out io.Writer, subject string, v verdict.Verdict) {
	term.Paragraph(out, "", subject+": "+v.Title+".")
	for _, reason := range v.Reasons {
		term.Paragraph(out, "  ", reason)
	}
}

func writeLimits(out io.Writer, c *verdict.Caller) {
	var rows [][]string
	var idle int64
	for _, p := range c.Policies {
		if len(c.Policies) > maxIdlePolicies && !p.IsInUse() {
			idle++
			continue
		}
		name := p.Name
		if p.IsCalledPlan {
			name += ":" + p.Plan
		}
		for _, l := range p.Limits {
			left := describe.Number(l.Remaining)
			if l.Limit < 0 {
				left = "-"
			}
			rows = append(rows, []string{name + " " + l.Name, l.Rule, describe.Number(l.Used), left, resetsIn(l.ResetAfterMillis), stateOf(p, l)})
		}
	}
	if len(rows) > 0 {
		fmt.Fprintln(out)
		term.Table(out, []string{"LIMIT", "RULE", ">USED", ">LEFT", "RESETS IN", "STATE"}, rows)
	}
	if idle > 0 {
		fmt.Fprintf(out, "\nThis leaves out %s. --policy NAME shows one.\n", describe.Plural(idle, "unused policy"))
	}
}

func stateOf(p verdict.Policy, l verdict.Limit) string {
	switch {
	case p.RefusedBy == "block":
		return "blocked"
	case p.RefusedBy == "ban":
		return "banned"
	case l.Shadow != 0:
		return "shadow"
	case p.RefusedBy != "" && l.Remaining == 0:
		return "refuses"
	}
	return "ok"
}

func resetsIn(millis int64) string {
	if millis <= 0 {
		return "-"
	}
	return describe.Wait(millis)
}

func inWords(a verdict.Assignment, w verdict.Wording) string {
	text := cmp.Or(map[string]string{
		"plan":   "Plan " + a.Value,
		"cycle":  "Billing day " + a.Value,
		"limit":  a.Policy + " " + a.Limit + ": " + a.Value,
		"extra":  a.Policy + " " + a.Limit + ": top-up of " + a.Value,
		"block":  "Blocked",
		"exempt": "Exempt from all limits",
	}[a.Kind], "Unknown")
	if a.EndsInMillis > 0 {
		text += ", " + w.Until(a.EndsInMillis)
	}
	text += map[string]string{
		"covered":   "; a temporary assignment applies instead",
		"unknown":   "; it has no effect, since the policy file lacks it",
		"suspended": "; suspended",
	}[a.State]
	if a.Warning != "" {
		text += "; " + a.Warning
	}
	return text
}
