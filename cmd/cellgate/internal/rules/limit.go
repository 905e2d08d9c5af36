package rules

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unique"

	"github.com/cellserver/cellserver/internal/rule/keyrule"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/limiter"
)

// A Limit is one limit of a rule, without Key and Cost. Burst is always set. Unlike for package
// limiter, Count may be 0, which refuses everything, or more than a window can count: see Scale.
type Limit struct {
	limiter.Limit

	// Label is the name that the file gives the limit, if any. Name is never empty.
	Label string

	suffix string // of its stored keys
}

// algorithmNames are those of rule files. Their first letters are in stored keys.
var algorithmNames = [...]string{
	limiter.GCRA: "gcra", limiter.Window: "window", limiter.Sliding: "sliding", limiter.Log: "log",
}

// Override returns the window that a descriptor asks for in place of its rule's limits: count in
// multiplier times a unit such as "MINUTE".
func (s *Set) Override(name string, count int64, unit string, multiplier uint32) (Limit, error) {
	length, times := UnitLength(unit), time.Duration(max(multiplier, 1))
	if length == 0 || times > MaxPeriod/length {
		return Limit{}, errors.New("a descriptor's limit needs a unit, and a period of at most 100 years")
	}
	lim := window(name, count, times*length)
	lim.OnFailure = s.failureMode
	if s.calendarMonths && strings.EqualFold(unit, "month") {
		switch times { // the store has no period of any other number of calendar months
		case 1:
			lim.setCalendar(limiter.Month)
		case 12:
			lim.setCalendar(limiter.Year)
		}
	}
	return lim, nil
}

// window returns a fixed window.
func window(name string, count int64, period time.Duration) Limit {
	lim := Limit{Limit: limiter.Limit{Name: name, Algorithm: limiter.Window, Count: count, Burst: count, Period: period}}
	lim.setSuffix()
	return lim
}

// Scale returns how many hits count as one token. A window records at most one token for each
// nanosecond of its period, overdraft included, so it is 1 up to 250 million hits a second.
func Scale(lim *limiter.Limit) int64 {
	period := lim.Period
	if lim.Calendar != 0 {
		period = UnitLength(lim.Calendar.String())
	}
	most := int64(period) / 4
	if lim.Algorithm != limiter.Window && lim.Algorithm != limiter.Sliding || lim.Count <= most {
		return 1
	}
	return (lim.Count-1)/most + 1
}

func (lim *Limit) validate() error {
	scaled := lim.Limit
	scaled.Count, scaled.Burst = max(1, lim.Count/Scale(&scaled)), max(1, lim.Burst/Scale(&scaled))
	err := limiter.Validate(scaled)
	if fault, ok := errors.AsType[keyrule.Fault](err); ok {
		return errors.New(strings.ToLower(string(fault))) // Go's field names become the file's keys
	}
	return err
}

// setSuffix keeps the count out of a window's keys, so that a new count applies to the hits so far.
// The same goes for a sliding counter and a log. A bucket's state means nothing at another rate.
func (lim *Limit) setSuffix() {
	rate := algorithmNames[lim.Algorithm][:1]
	if lim.Algorithm == limiter.GCRA {
		rate = strconv.FormatInt(lim.Count, 10)
	}
	lim.suffix = unique.Make(":" + rate + "/" + lim.PeriodName()).Value()
}

// sharesKeys reports whether the two limits would count a descriptor under the same stored key.
func (lim *Limit) sharesKeys(other Limit) bool { return lim.suffix == other.suffix }

// PeriodName returns "15m", or for a calendar period "month", "month:15" or "month@Europe/Berlin".
func (lim *Limit) PeriodName() string {
	if lim.Calendar == 0 {
		return notation.FormatDuration(lim.Period)
	}
	return string(keyrule.AppendCalendar(nil, lim.Calendar.String(), lim.FirstDay, lim.Zone))
}

// String describes the limit, as in "100 per 15m, gcra, burst 20".
func (lim *Limit) String() string {
	text := strconv.FormatInt(lim.Count, 10) + " per "
	if lim.Calendar != 0 {
		text += "calendar "
	}
	text += lim.PeriodName() + ", " + algorithmNames[lim.Algorithm]
	if lim.Algorithm == limiter.GCRA {
		text += ", burst " + strconv.FormatInt(lim.Burst, 10)
	}
	if lim.Headroom > 0 {
		text += ", headroom " + strconv.FormatFloat(lim.Headroom, 'f', -1, 64)
	}
	if lim.Lease {
		text += ", lease"
	}
	for name, mode := range failureModes {
		if mode == lim.OnFailure && mode != limiter.FailLocal {
			text += ", fails " + name
		}
	}
	return text
}

const day = 24 * time.Hour

// MaxPeriod is the longest period of a limit.
const MaxPeriod = 100 * 365 * day

// units are those of envoyproxy/ratelimit, the longest first.
var units = []struct {
	name   string
	length time.Duration
}{
	{"YEAR", 365 * day}, {"MONTH", 30 * day}, {"WEEK", 7 * day}, {"DAY", day},
	{"HOUR", time.Hour}, {"MINUTE", time.Minute}, {"SECOND", time.Second},
}

// UnitLength returns the length of a unit such as "minute", in any case, or 0 if there is none.
func UnitLength(name string) time.Duration {
	for _, u := range units {
		if strings.EqualFold(name, u.name) {
			return u.length
		}
	}
	return 0
}

// InUnits returns the limit's rate as Envoy's protocol has it: count in multiplier times a unit,
// such as "MINUTE". A period that is not whole seconds is multiplied until it is.
func (lim *Limit) InUnits() (count int64, unit string, multiplier int64) {
	if lim.Calendar != 0 {
		return lim.Count, strings.ToUpper(lim.Calendar.String()), 1
	}
	count, period := lim.Count, lim.Period
	for period%time.Second != 0 && period < day {
		count, period = count+lim.Count, period+lim.Period
	}
	for _, u := range units {
		if period%u.length == 0 {
			return count, u.name, int64(period / u.length)
		}
	}
	return count, "SECOND", int64(period / time.Second)
}

// ParsePeriod reads a duration of the notation, such as "500ms", "1h30m" or "14d", or the name of a
// unit. "M" is not accepted, since it could mean months.
func ParsePeriod(text string) (period time.Duration, ok bool) {
	if period = UnitLength(text); period != 0 {
		return period, true
	}
	if period, err := notation.ParseDuration(text); err == nil {
		return period, true
	}
	return parseLoosePeriod(text)
}

var looseTerm = regexp.MustCompile(`^(\d+(?:\.\d+)?) *(MS|m[sS]?|[sShHdDwW]) *`)

// parseLoosePeriod reads what released versions accept and the notation does not: spaces after a
// term, as in "1h 30m", and any fraction, as in "1.500s".
func parseLoosePeriod(text string) (period time.Duration, ok bool) {
	for text != "" {
		term := looseTerm.FindStringSubmatch(text)
		if term == nil {
			return 0, false
		}
		length, _ := notation.ParseDuration(term[2])
		seconds, err := time.ParseDuration(term[1] + "s") // it multiplies fractions exactly
		if err != nil || seconds.Seconds()*float64(length) > float64(MaxPeriod-period) {
			return 0, false
		}
		if length == time.Millisecond {
			period += seconds / 1000
		} else {
			period += seconds * (length / time.Second)
		}
		text = text[len(term[0]):]
	}
	return period, period > 0
}
