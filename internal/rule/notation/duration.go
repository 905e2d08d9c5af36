package notation

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

type unit struct {
	names  []string
	length time.Duration
}

// units are in the order in which FormatDuration tries them. It writes their first names, and never
// writes weeks, which released clients do not read.
var units = [...]unit{
	{[]string{"d", "day", "days"}, 24 * time.Hour},
	{[]string{"h", "hr", "hrs", "hour", "hours"}, time.Hour},
	{[]string{"m", "min", "mins", "minute", "minutes"}, time.Minute},
	{[]string{"s", "sec", "secs", "second", "seconds"}, time.Second},
	{[]string{"ms", "msec", "msecs", "millisecond", "milliseconds"}, time.Millisecond},
	{[]string{"w", "wk", "wks", "week", "weeks"}, 7 * 24 * time.Hour},
}

// A term is a number and its unit. No space may part two terms, or a line of the policy file that
// lacks the word ban would read as a longer period.
var term = regexp.MustCompile(`^([\d.,_]+) ?([A-Za-z]+)`)

// ParseDuration reads a length of time from 1 ms to 100 years, such as 90s, 1.5h, 1h30m or 2weeks.
// An error is the rest of a sentence that begins with the name of the value.
func ParseDuration(text string) (time.Duration, error) {
	rest, total := text, int64(0)
	if !strings.ContainsAny(text, "0123456789") {
		rest = "1" + text
	}
	for rest != "" {
		match, i := term.FindStringSubmatch(rest), -1
		if match != nil {
			i = slices.IndexFunc(units[:], func(u unit) bool { return slices.Contains(u.names, Lower(match[2])) })
		}
		if i < 0 {
			return 0, fmt.Errorf("must be a number of ms, s, m, h, d or w, such as 15m, 1h30m or 30d, not %.40q", text)
		}
		if match[2] == "M" {
			return 0, fmt.Errorf("must be written as 1m for a minute or 30d for a month, since the M in %.40q may mean either", text)
		}
		ms, ok := scale(match[1], units[i].length.Milliseconds())
		if total, rest = total+ms, rest[len(match[0]):]; !ok || total > maxPeriod.Milliseconds() {
			total = 0
			break
		}
	}
	if total == 0 {
		return 0, fmt.Errorf("must be whole milliseconds from 1 ms to 100 years, such as 1500ms or 1.5s, not %.40q", text)
	}
	return time.Duration(total) * time.Millisecond, nil
}

// FormatDuration writes whole milliseconds in the largest unit that divides them, up to days.
func FormatDuration(d time.Duration) string {
	i := 0
	for units[i].length > time.Millisecond && d%units[i].length != 0 {
		i++
	}
	return strconv.FormatInt(int64(d/units[i].length), 10) + units[i].names[0]
}
