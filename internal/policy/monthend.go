package policy

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file keeps a caller in its month when its billing day gets another time zone or time of day. For up to 50 hours around that
// day, the old calendar and the new one disagree on which month it is. A note then fixes the end of the count until they agree
// again. Its value is "end shape": that end in Unix ms, and the shape of the counter.

func monthEndSubjectOf(l *Limit) string { return monthEndSubject + l.Policy + ":" + l.Name }

// billingDay returns the day on which a calendar's months begin, and 0 for another period and for nil.
func billingDay(c *gcra.Calendar) int {
	if c == nil || c.Period != gcra.Month {
		return 0
	}
	return max(1, c.FirstDay)
}

func shareBillingDay(a, b *gcra.Calendar) bool {
	return billingDay(a) != 0 && billingDay(a) == billingDay(b)
}

// KeepMonth returns the assignments and the limit with which a count stays in the month that its old calendar, which may be nil,
// had at that time. If the billing day is the same, the count ends when that month does by the new calendar, or by the old one
// if that time has passed.
func (ac Account) KeepMonth(as Assignments, from *gcra.Calendar, at int64, to *Limit) (Assignments, *Limit) {
	if billingDay(from) != 0 && billingDay(to.Rule.Calendar) != 0 {
		as = as.Without(monthEndSubjectOf(to))
	}
	if shareBillingDay(from, to.Rule.Calendar) {
		const halfMonth = int64(14 * 24 * time.Hour)
		oldEnd, own := uncached(from).End(at), uncached(to.Rule.Calendar)
		own.FixedEnd = 0
		end, running := own.End(oldEnd-halfMonth), own.End(ac.Now)
		if end <= ac.Now {
			end = oldEnd
		}
		if end > ac.Now && end != running {
			value := fmt.Appendf(nil, "%d %s", end/nanosPerMilli, to.KeySuffix[to.StemBytes:])
			as = as.With(limitstate.Assignment{Subject: []byte(monthEndSubjectOf(to)), Value: value, EndMillis: min(end, running) / nanosPerMilli})
		}
	}
	return as, ac.Resolver.withFixedEnd(to, as.fixedEnd(to, to.KeySuffix))
}

// WithMonthEndsOf adds the notes on months' ends that have expired, but are still stored. A move as of an earlier time needs them.
func (as Assignments) WithMonthEndsOf(stored Assignments) Assignments {
	for _, a := range stored {
		if bytes.HasPrefix(a.Subject, []byte(monthEndSubject)) {
			as = as.With(a)
		}
	}
	return as
}

// CalendarOf returns the calendar, which may be nil, by which one of a limit's counters is read.
func (as Assignments) CalendarOf(l *Limit, suffix string, c *gcra.Calendar) *gcra.Calendar {
	if end := as.fixedEnd(l, suffix); c != nil && end != c.FixedEnd {
		c = new(*c)
		c.FixedEnd = end
	}
	return c
}

// fixedEnd returns the end that a note gives one of a limit's counters, in Unix ns, or 0.
func (as Assignments) fixedEnd(l *Limit, suffix string) int64 {
	if !slices.ContainsFunc(as, IsNote) {
		return 0
	}
	if note := as.Find(monthEndSubjectOf(l)); note != nil {
		if end, shape := cutWord(note.Value); string(shape) == suffix[l.StemBytes:] {
			return min(number(end), maxNotedMillis) * nanosPerMilli
		}
	}
	return 0
}

// monthEndOf returns the limit whose count an assignment may give an end, or nil.
func monthEndOf(a *limitstate.Assignment, p *Policy, limits []*Limit) (l *Limit) {
	if names, isNote := bytes.CutPrefix(a.Subject, []byte(monthEndSubject)); isNote {
		if policy, name, _ := bytes.Cut(names, []byte(":")); string(policy) == p.Name {
			l, _ = Named(limits, name)
		}
	}
	return l
}

// withFixedEnd returns a limit whose running period has that end, or with 0 the calendar's own.
func (r *Resolver) withFixedEnd(l *Limit, end int64) *Limit {
	if l.Rule.Calendar == nil || l.Rule.Calendar.FixedEnd == end {
		return l
	}
	return r.derive(l, monthEndSubject, strconv.AppendInt(nil, end, 10), func(l *Limit, _ string) bool {
		l.Rule.Calendar = new(*l.Rule.Calendar)
		l.Rule.Calendar.FixedEnd = end
		return true
	})
}

// uncached returns a copy of a calendar for other times than now, so that the cache keeps the running period.
func uncached(c *gcra.Calendar) *gcra.Calendar {
	c = new(*c)
	c.Cache = nil
	return c
}
