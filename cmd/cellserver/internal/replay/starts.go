package replay

import (
	"fmt"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

// addAsStarts gives the next calls, at their time stamps, to a second run with the same limits.
func (r *replay) addAsStarts(calls []accesslog.Call) error {
	if r.asStarts == nil {
		r.asStarts = &replay{log: r.log, listed: r.listed, headroom: r.headroom}
		for _, t := range r.trials {
			r.asStarts.trials = append(r.asStarts.trials, &trial{name: t.name, judge: t.judge.fresh()})
		}
		if r.spool != nil {
			r.asStarts.spool, r.asStarts.peaks = &spool{}, &peaks{}
		}
	}
	return r.asStarts.add(calls)
}

// startWarnings gives the first figure that depends on whether the log's times are starts or ends.
func (r *replay) startWarnings() []string {
	if r.asStarts == nil {
		return nil
	}
	others := r.asStarts.figures()
	for i, figure := range r.figures() {
		if figure != others[i] {
			return []string{r.log.DurationWarning(figure, others[i])}
		}
	}
	return nil
}

// figures returns the results by which people choose a limit, as clauses. Two runs have equally many.
func (r *replay) figures() (all []string) {
	for _, t := range r.trials {
		o := r.outcome(t)
		figure := fmt.Sprintf("%s refuses %s of %s", o.Rule, describe.Plural(o.RefusedCalls, "call"), describe.Plural(o.RefusedCallers, "caller"))
		if o.Spares != "" {
			figure = "the suggested " + figure
		}
		for _, l := range o.Limits {
			if l.Shadow {
				figure += fmt.Sprintf(", and %s in shadow would refuse %s", l.Limit, describe.Number(l.Calls))
			}
		}
		all = append(all, figure)
	}
	if r.spool != nil {
		for _, s := range r.peaks.spreads() {
			all = append(all, fmt.Sprintf("the highest peak in one %s is %s", s.Period, describe.Number(s.Max)))
		}
	}
	return all
}
