package replay

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
	"github.com/cellserver/cellserver/internal/policy"
)

// A replay is one run.
type replay struct {
	log      *accesslog.Log
	listed   int   // callers in each table
	headroom int64 // in percent, for suggestions
	trials   []*trial
	plans    map[string]policy.Assignments // by caller
	warnings []string
	peaks    *peaks  // nil unless they are shown
	spool    *spool  // nil unless rules are to be suggested
	asStarts *replay // nil unless the log's times may be starts, although a duration was subtracted

	calls                 []int64 // by caller
	timeline              timeline
	firstNanos, lastNanos int64
	resolution            time.Duration // a minute or a second if all stamps are whole ones, or else 1
}

// add takes the next calls of the log.
func (r *replay) add(calls []accesslog.Call) error {
	if r.calls == nil {
		r.firstNanos, r.resolution = calls[0].Nanos, time.Minute
	}
	r.calls, r.lastNanos = extend(r.calls, len(r.log.Callers)), calls[len(calls)-1].Nanos
	for _, c := range calls {
		r.calls[c.Caller]++
		r.timeline.add(c.Nanos, 1)
		if c.Nanos%int64(time.Second) != 0 {
			r.resolution = 1
		} else if c.Nanos%int64(time.Minute) != 0 {
			r.resolution = min(r.resolution, time.Second)
		}
	}
	if r.peaks != nil {
		r.peaks.add(calls, len(r.calls))
	}
	if r.spool != nil {
		return r.spool.add(calls)
	}
	return r.try(calls)
}

func (r *replay) try(calls []accesslog.Call) error {
	for _, t := range r.trials {
		if err := t.add(calls, len(r.calls)); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
	}
	return nil
}

func (r *replay) close() {
	if r.spool != nil {
		r.spool.close()
	}
	if r.asStarts != nil {
		r.asStarts.close()
	}
}

// extend appends zeros up to a length.
func extend[T any](list []T, length int) []T { return append(list, make([]T, length-len(list))...) }

// ranked returns the callers to list, by falling score and then by name. It leaves out scores of 0.
func (r *replay) ranked(score func(caller int) int64) (top []int) {
	order := func(a, b int) int {
		if by := cmp.Compare(score(b), score(a)); by != 0 {
			return by
		}
		return cmp.Compare(r.log.Callers[a], r.log.Callers[b])
	}
	cut := func() {
		slices.SortFunc(top, order)
		top = top[:min(len(top), r.listed)]
	}
	for i := range r.calls {
		if score(i) > 0 {
			top = append(top, i)
		}
		if len(top)/2 > r.listed {
			cut()
		}
	}
	cut()
	return top
}
