package middleware

import (
	"regexp"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/limiter"
)

// This file alone knows the format of the fields of draft-ietf-httpapi-ratelimit-headers-10, which
// are lists of structured field items (RFC 9651):
//
//	RateLimit-Policy: "burst";q=10;w=1, "daily";q=1000;w=86400
//	RateLimit: "burst";r=9;t=1, "daily";r=999;t=7200

// The names of the fields.
const (
	PolicyField = "RateLimit-Policy"
	QuotaField  = "RateLimit"
)

// maxInteger is the largest integer of a structured field.
const maxInteger = 999_999_999_999_999

// usualFieldBytes is the room on the stack for a field.
const usualFieldBytes = 256

// Policy returns the value of RateLimit-Policy, which has an item for each valid limit that is not
// Unlimited.
func Policy(d limiter.Decision) string {
	b := make([]byte, 0, usualFieldBytes)
	for i := range d.Limits {
		s := &d.Limits[i]
		if d.Blocked || s.Unlimited || hasTighterNamesake(d, i) || !s.Source.Counted() && limiter.Validate(s.Limit) != nil {
			continue
		}
		if s.Algorithm == limiter.Concurrency {
			b = appendParameter(appendItem(b, s.Name), "q", s.Count)
			b = append(b, `;qu="concurrent-requests"`...)
			continue
		}
		// w is in whole seconds, so both figures are multiplied until the period is: 5 in 100 ms is
		// 50 in 1 s, and 1 in 1.5 s is 2 in 3 s.
		ms := currentPeriod(&s.Limit).Milliseconds()
		if ms == 0 { // a policy's rule that only a later version can read
			b = appendParameter(appendItem(b, s.Name), "q", s.Count)
			continue
		}
		factor := 1000 / gcd(ms, 1000)
		b = appendItem(b, s.Name)
		b = appendParameter(b, "q", s.Count*factor)
		b = appendParameter(b, "w", ms*factor/1000)
	}
	return string(b)
}

// hasTighterNamesake reports whether the call has limit i for another caller too, who is shown in its
// place. A client could not tell two items of one name apart, and keys must stay private.
func hasTighterNamesake(d limiter.Decision, i int) bool {
	s := &d.Limits[i]
	for j := range d.Limits {
		if other := &d.Limits[j]; other.Name == s.Name && other.Key != s.Key && !other.Unlimited {
			if isTighter(other, s) || j < i && !isTighter(s, other) {
				return true
			}
		}
	}
	return false
}

// isTighter orders limits as the Limiter does when it picks the decisive one.
func isTighter(a, b *limiter.Status) bool {
	switch {
	case a.Exceeded != b.Exceeded:
		return a.Exceeded
	case a.Exceeded:
		return uint64(a.RetryAfter-1) > uint64(b.RetryAfter-1) // 0, for never, is the longest
	case a.Source.Counted() != b.Source.Counted():
		return a.Source.Counted()
	}
	return float64(a.Remaining)*float64(b.Burst) < float64(b.Remaining)*float64(a.Burst)
}

// currentPeriod returns the Period of a valid limit, or the length of the present day, week, month
// or year.
func currentPeriod(lim *limiter.Limit) time.Duration {
	if lim.Calendar == 0 {
		return lim.Period
	}
	calendar := gcra.Calendar{Period: gcra.CalendarPeriod(lim.Calendar), FirstDay: lim.FirstDay, Zone: lim.Zone}
	now := time.Now().UnixNano()
	start := now - int64(longestPeriods[lim.Calendar]) // in an earlier period
	end := calendar.End(start)
	for end <= now {
		start, end = end, calendar.End(end)
	}
	return time.Duration(end - start)
}

// longestPeriods are lengths that no calendar period reaches, even where clocks go back by a day.
var longestPeriods = [...]time.Duration{
	limiter.Day: 49 * time.Hour, limiter.Week: 9 * 24 * time.Hour,
	limiter.Month: 33 * 24 * time.Hour, limiter.Year: 368 * 24 * time.Hour,
}

// Quota returns the value of RateLimit, which has an item for each limit with figures. A limit that
// has all its tokens will get no more, so it has no t.
func Quota(d limiter.Decision) string {
	b := make([]byte, 0, usualFieldBytes)
	for i := range d.Limits {
		s := &d.Limits[i]
		if d.Blocked || !s.Source.Counted() || hasTighterNamesake(d, i) {
			continue
		}
		b = appendItem(b, s.Name)
		b = appendParameter(b, "r", s.Remaining)
		if wait := untilMoreQuota(s); wait > 0 {
			b = appendParameter(b, "t", Seconds(wait))
		}
	}
	return string(b)
}

// quotaItem matches the whole name too, so that text within a name is not taken for parameters.
var quotaItem = regexp.MustCompile(`"(?:[^"\\]|\\.)*";r=(\d+)(?:;t=(\d+))?`)

// ExhaustedFor returns the largest t, in seconds, among the items of a RateLimit value that have no
// quota left.
func ExhaustedFor(quota string) int64 {
	var longest int64
	for _, item := range quotaItem.FindAllStringSubmatch(quota, -1) {
		if t, err := strconv.ParseInt(item[2], 10, 64); err == nil && item[1] == "0" {
			longest = max(longest, min(t, int64(maxWait/time.Second)))
		}
	}
	return longest
}

// PolicyName returns a limit's name as clients see it. A structured field string holds printable
// ASCII only, so other bytes are percent-encoded, and so is "%" to keep names distinct.
func PolicyName(name string) string {
	return string(appendName(nil, name, ""))
}

// appendName appends a PolicyName, and puts escape before each quote and backslash.
func appendName(b []byte, name, escape string) []byte {
	const hex = "0123456789ABCDEF"
	for i := range len(name) {
		switch c := name[i]; {
		case c < ' ' || c > '~' || c == '%':
			b = append(b, '%', hex[c>>4], hex[c&15])
		case c == '"' || c == '\\':
			b = append(append(b, escape...), c)
		default:
			b = append(b, c)
		}
	}
	return b
}

func appendItem(b []byte, name string) []byte {
	if len(b) > 0 {
		b = append(b, ", "...)
	}
	return append(appendName(append(b, '"'), name, `\`), '"')
}

func appendParameter(b []byte, key string, n int64) []byte {
	b = append(append(append(b, ';'), key...), '=')
	return strconv.AppendInt(b, min(max(n, 0), maxInteger), 10)
}

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
