package replay

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

// A report is the JSON. Callers' names are as describe.Name writes them.
type report struct {
	Warnings   []string            `json:"warnings"`
	Readings   []accesslog.Reading `json:"read"`
	Format     string              `json:"format"`
	By         string              `json:"by"`
	From       time.Time           `json:"from"`
	To         time.Time           `json:"to"`
	Calls      int64               `json:"calls"`
	Callers    int64               `json:"callers"`
	Unselected int64               `json:"unselected"`
	Skipped    int64               `json:"skipped"`
	Skips      []accesslog.Skip    `json:"skips,omitempty"`
	Peaks      []spread            `json:"peaks,omitempty"`
	Busiest    []busyCaller        `json:"busiest,omitempty"`
	Headroom   *int64              `json:"headroom_percent,omitempty"`
	Rules      []outcome           `json:"rules"`
	Notes      []string            `json:"notes"` // begins with the warnings
}

type busyCaller struct {
	Caller string              `json:"caller"`
	Calls  int64               `json:"calls"`
	Peaks  [len(periods)]int64 `json:"peaks"`
}

type outcome struct {
	Rule           string          `json:"rule"`
	Spares         string          `json:"spares,omitempty"`
	Throttle       string          `json:"throttle,omitempty"`
	RefusedCalls   int64           `json:"refused_calls"`
	RefusedCallers int64           `json:"refused_callers"`
	Limits         []limitOutcome  `json:"limits,omitempty"`
	HardestHit     []refusedCaller `json:"hardest_hit"`
}

type limitOutcome struct {
	Limit   string `json:"limit"`
	Shadow  bool   `json:"shadow"`
	Calls   int64  `json:"calls"`
	Callers int64  `json:"callers"`
}

type refusedCaller struct {
	Caller       string    `json:"caller"`
	Calls        int64     `json:"calls"`
	RefusedCalls int64     `json:"refused_calls"`
	FirstRefusal time.Time `json:"first_refusal"`
}

func utc(nanos int64) time.Time { return time.Unix(0, nanos).UTC() }

func (r *replay) report() *report {
	l := r.log
	out := &report{
		Format: strings.Join(l.Formats, ", "), By: strings.Join(l.By, ", "), From: utc(r.firstNanos), To: utc(r.lastNanos),
		Calls: l.Calls, Callers: int64(len(l.Callers)), Unselected: l.Unselected, Skips: l.Skips, Readings: l.Readings,
		Warnings: append(l.Warnings(r.calls), r.startWarnings()...),
	}
	out.Notes = slices.Concat(out.Warnings, r.notes())
	for _, skip := range l.Skips {
		out.Skipped += skip.Lines
	}
	if r.spool != nil {
		out.Peaks, out.Headroom = r.peaks.spreads(), &r.headroom
		for _, i := range r.ranked(func(i int) int64 { return r.calls[i] }) {
			out.Busiest = append(out.Busiest, busyCaller{describe.Name(l.Callers[i]), r.calls[i], r.peaks.callers[i].most})
		}
	}
	for _, t := range r.trials {
		out.Rules = append(out.Rules, r.outcome(t))
	}
	return out
}

func (r *replay) outcome(t *trial) outcome {
	o := outcome{Rule: t.name, Spares: t.spares, HardestHit: []refusedCaller{}}
	for _, of := range t.refusals {
		o.RefusedCalls += of.calls
		o.RefusedCallers += min(1, of.calls)
	}
	for _, i := range r.ranked(func(i int) int64 { return t.refusals[i].calls }) {
		of := t.refusals[i]
		o.HardestHit = append(o.HardestHit, refusedCaller{describe.Name(r.log.Callers[i]), r.calls[i], of.calls, utc(of.firstNanos)})
	}
	switch j := t.judge.(type) {
	case *ruleJudge:
		if t.spares != "" {
			o.Throttle = fmt.Sprintf("%d %d %d", j.limit.MaxBurst, j.limit.Count, j.rule.Period/time.Second)
		}
	case *policyJudge:
		for why, n := range j.causes {
			o.Limits = append(o.Limits, limitOutcome{why.name, why.shadow, n.calls, int64(len(n.callers))})
		}
		slices.SortFunc(o.Limits, func(a, b limitOutcome) int { return cmp.Compare(a.label(), b.label()) })
	}
	return o
}

func (l limitOutcome) label() string {
	if l.Shadow {
		return l.Limit + " (shadow: these pass)"
	}
	return l.Limit
}

func (r *replay) notes() []string {
	l, notes := r.log, slices.Clone(r.warnings)
	add := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	if l.Forwarded > 0 && l.Options.Proxies == nil {
		add("Proxies named the caller of %s. All private addresses counted as proxies; for your own list, use --trusted-proxies.", describe.Plural(l.Forwarded, "call"))
	}
	if l.Keyless > 0 && l.Options.WithoutKey == "" {
		add("%s without %s counted by address, as in the middleware and cellgate. To leave such calls out, use --without-key skip.", describe.Plural(l.Keyless, "call"), l.Options.By)
	}
	if l.HasHashes {
		add("%s may hold credentials, so its values are shown as their hashes, as in cellgate.", l.Options.By)
	}
	if r.plans != nil {
		var found int64
		for _, name := range l.Callers {
			found += int64(min(1, len(r.plans[name])))
		}
		add("--plans has a plan or a billing day for %s of the log's callers.", describe.Number(found))
	}
	if l.Options.Cost != "" {
		add("Peaks and rules count %s, not calls.", l.Options.Cost)
	}
	if l.LacksZone {
		add("Times without a zone were read as UTC.")
	}
	if r.resolution >= time.Second {
		unit := "second"
		if r.resolution == time.Minute && r.lastNanos > r.firstNanos {
			unit = "minute"
		}
		add("The log has whole %ss, so the calls of one %[1]s count as simultaneous. That can overstate bursts.", unit)
	}
	if l.Durations != nil && l.Options.Duration == "" {
		add("Each request counts at its time less %s. If the log's times are already starts, add --duration none.", strings.Join(l.Durations, " or "))
	}
	if l.Overlong > 0 {
		add("%s lasted too long to be sorted by the start, and counted at the end.", describe.Plural(l.Overlong, "request"))
	}
	if l.LacksStart {
		add("If the times are those of the requests' ends, as in nginx's logs, slow requests hide bursts. Log how long each took, for --duration.")
	}
	add("Refused clients might have retried, which a replay cannot show.")
	return notes
}

// percent never rounds to none or to all.
func percent(part, whole int64) string {
	switch share := 100 * float64(part) / float64(whole); {
	case 0 < share && share < 0.1:
		return "<0.1%"
	case 99.9 < share && share < 100:
		return ">99.9%"
	default:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", share), ".0") + "%"
	}
}
