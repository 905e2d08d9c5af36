package middleware

import (
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/limiter"
)

// This file alone knows the format of the fields of draft-ietf-httpapi-ratelimit-headers, which are lists
// of structured field items (RFC 9651). Draft 12 calls a and w what draft 10 calls r and t, and both ignore
// unknown parameters, so an item has all four:
//
//	RateLimit-Policy: "burst";q=10;w=1, "daily";q=1000;w=86400
//	RateLimit: "burst";r=9;t=1;a=9;w=1, "daily";r=999;t=7200;a=999;w=7200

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
	for s := range shown(d) {
		b = appendPolicy(b, s)
	}
	return string(b)
}

func appendPolicy(b []byte, s *limiter.Status) []byte {
	b = appendItem(b, s.Name)
	if s.Algorithm == limiter.Concurrency {
		return append(appendParameter(b, "q", s.Count), `;qu="concurrent-requests"`...)
	}
	// w is in whole seconds, so both figures are multiplied until the period is: 5 in 100 ms is
	// 50 in 1 s, and 1 in 1.5 s is 2 in 3 s.
	ms := currentPeriod(&s.Limit).Milliseconds()
	if ms == 0 { // a policy's rule that only a later version can read
		return appendParameter(b, "q", s.Count)
	}
	factor := 1000 / gcd(ms, 1000)
	return appendParameter(appendParameter(b, "q", s.Count*factor), "w", ms*factor/1000)
}

// shown yields the limits that the fields list. The drafts forbid two items whose names differ only in case, and
// keys must stay private, so of several namesakes only the tightest is among them.
func shown(d limiter.Decision) iter.Seq[*limiter.Status] {
	return func(yield func(*limiter.Status) bool) {
		for i := 0; i < len(d.Limits) && !d.Blocked; i++ {
			s := &d.Limits[i]
			if !isListable(s) || slices.ContainsFunc(d.Limits[:i], func(other limiter.Status) bool { return isNamesake(&other, s) }) {
				continue
			}
			for j := i + 1; j < len(d.Limits); j++ {
				if other := &d.Limits[j]; isNamesake(other, s) && !isTighter(s, other) {
					s = other
				}
			}
			if !yield(s) {
				return
			}
		}
	}
}

func isListable(s *limiter.Status) bool {
	return !s.Unlimited && (s.Source.Counted() || limiter.Validate(s.Limit) == nil)
}

func isNamesake(other, s *limiter.Status) bool {
	return strings.EqualFold(other.Name, s.Name) && isListable(other)
}

// isTighter orders limits of one name, the most pressing first.
func isTighter(a, b *limiter.Status) bool {
	switch {
	case a.Exceeded != b.Exceeded:
		return a.Exceeded
	case a.Exceeded:
		return uint64(a.RetryAfter-1) > uint64(b.RetryAfter-1) // 0, for never, is the longest
	case a.Source.Counted() != b.Source.Counted():
		return a.Source.Counted()
	}
	return a.Remaining < b.Remaining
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
	for s := range shown(d) {
		b = appendQuota(b, s)
	}
	return string(b)
}

func appendQuota(b []byte, s *limiter.Status) []byte {
	if !s.Source.Counted() {
		return b
	}
	b = appendItem(b, s.Name)
	wait := Seconds(untilMoreQuota(s))
	for _, names := range [...][2]string{{"r", "t"}, {"a", "w"}} {
		if b = appendParameter(b, names[0], s.Remaining); wait > 0 {
			b = appendParameter(b, names[1], wait)
		}
	}
	return b
}

// Extend returns the values of RateLimit-Policy and RateLimit with the limits of a further decision. Where both have
// a name, the limit that refuses stays, or else the one with fewer tokens left.
func Extend(policy, quota string, d limiter.Decision) (string, string) {
	policies, quotas := splitList(policy), splitList(quota)
	for s := range shown(d) {
		item := string(appendPolicy(nil, s))
		hasName := func(other string) bool { return strings.EqualFold(nameOf(other), nameOf(item)) }
		if at := slices.IndexFunc(quotas, hasName); at >= 0 && !s.Exceeded {
			left, known := tokensLeft(quotas[at])
			if !s.Source.Counted() || known && left < s.Remaining {
				continue
			}
		}
		policies, quotas = put(policies, item, hasName), put(quotas, string(appendQuota(nil, s)), hasName)
	}
	return strings.Join(policies, ", "), strings.Join(quotas, ", ")
}

var (
	listItem = regexp.MustCompile(`(?:"(?:[^"\\]|\\.)*"|[^,"\s])(?:"(?:[^"\\]|\\.)*"|[^,"])*`)
	itemName = regexp.MustCompile(`^(?:"(?:[^"\\]|\\.)*"|[^;]*)`)
)

func splitList(value string) []string { return listItem.FindAllString(value, -1) }

// nameOf returns an item's name, which is the same as a token and as a string.
func nameOf(item string) string { return strings.Trim(itemName.FindString(item), `"`) }

func tokensLeft(item string) (tokens int64, known bool) {
	if match := quotaItem.FindStringSubmatch(item); match != nil {
		tokens, err := strconv.ParseInt(match[1], 10, 64)
		return tokens, err == nil
	}
	return 0, false
}

// put has item replace its namesake in a list, or else appends it. An empty item changes nothing.
func put(list []string, item string, hasName func(string) bool) []string {
	if at := slices.IndexFunc(list, hasName); at >= 0 && item != "" {
		list[at] = item
	} else if item != "" {
		list = append(list, item)
	}
	return list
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
