package policy

import (
	"errors"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// This file reads a billing day, and applies it to a limit.

var errCycle = errors.New("want a day from 1 to 31, and perhaps a time and a time zone, as in 15, 15T18:30 or 15T18:30:07@Europe/Berlin")

// ParseCycle reads a billing day, and returns its one spelling: without a time of 00:00, or seconds of 0.
// A zone stays even if it is UTC, since it replaces the rule's.
func ParseCycle(text string) (value string, err error) {
	plain, second, err := calendar.CutTime(nil, []byte(text))
	if err != nil {
		return "", err
	}
	day, zone, hasZone := strings.Cut(string(plain), "@")
	if n, err := strconv.ParseUint(day, 10, 8); err != nil || len(day) > 2 || n < 1 || n > 31 || strings.ContainsAny(zone, " \t") {
		return "", errCycle
	}
	rule, err := notation.Parse("1/month:" + string(plain))
	if err != nil {
		return "", err
	}
	if value = string(calendar.At(rule.Calendar, second).AppendBeginning(nil)); hasZone {
		value += "@" + rule.Calendar.Zone.String()
	}
	return value, nil
}

// onCycle returns a limit, which may be nil, as a billing day makes it.
func (r *Resolver) onCycle(c *Choice, l *Limit, cycle []byte) *Limit {
	if l == nil || cycle == nil || l.Rule.Calendar == nil || l.Rule.Calendar.Period != gcra.Month || l.Rule.NamesDay {
		return l
	}
	var buffer [64]byte
	if plain, second, err := calendar.CutTime(buffer[:0], cycle); err == nil {
		if onDay := r.derive(l, CycleSubject, plain, (*Limit).setCycle); onDay != nil {
			return r.atSecond(onDay, second)
		}
	}
	c.Unknown = true // as for a zone that this node lacks
	return l
}

func (l *Limit) setCycle(cycle string) bool {
	if zone := l.Rule.Calendar.Zone; zone != nil && !strings.Contains(cycle, "@") {
		cycle += "@" + zone.String()
	}
	month, err := notation.Parse("1/month:" + cycle)
	l.Rule.Calendar = month.Calendar
	return err == nil
}

// timedLimits has the latest limits that a time of day has changed, by a hash of that time. Every caller
// may have another, so they would flush the other derivations, and are cheap to make instead.
type timedLimits [1024]*timedLimit

// A timedLimit is one allocation.
type timedLimit struct {
	Limit
	of    *Limit
	month gcra.Calendar
}

// atSecond returns a limit whose month begins at that second of its first day.
func (r *Resolver) atSecond(of *Limit, second int) *Limit {
	if second == 0 {
		return of
	}
	if r.timed == nil {
		r.timed = new(timedLimits)
	}
	place := &r.timed[uint(second*31+of.Rule.Calendar.FirstDay+of.Index*509)%uint(len(r.timed))]
	if t := *place; t != nil && t.of == of && t.month.FirstSecond == second {
		return &t.Limit
	}
	t := &timedLimit{Limit: *of, of: of, month: *calendar.At(of.Rule.Calendar, second)}
	t.Rule.Calendar, t.Arguments.Calendar = &t.month, &t.month

	// This is what complete would make of it. Reply has no time, so it stays.
	name, _, _ := strings.Cut(of.KeySuffix, ":w/month")
	_, zone, hasZone := strings.Cut(of.KeySuffix[len(name):], "@")
	suffix := make([]byte, 0, len(of.KeySuffix)+len(":15T18:30:07"))
	if suffix = t.month.AppendBeginning(append(append(suffix, name...), ":w/month:"...)); hasZone {
		suffix = append(append(suffix, '@'), zone...)
	}
	t.KeySuffix, t.Counter = string(suffix), suffix[len(":")+len(of.Policy):]
	*place = t
	return &t.Limit
}
