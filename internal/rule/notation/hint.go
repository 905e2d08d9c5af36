package notation

import (
	"fmt"
	"regexp"
	"strings"
)

// maxHintBytes bounds the text that a hint repeats.
const maxHintBytes = 80

// hints are for what people write that has no single meaning. Each pattern matches only invalid
// rules, and the first that matches applies.
var hints = [...]struct {
	mistake *regexp.Regexp
	advice  string
}{
	{regexp.MustCompile(`(?i)^(\d+|unlimited)$`),
		"a rule begins with a count and a period: write ${1}/1m or ${1}/month"},
	{regexp.MustCompile(`(?i)^(.+?(?:/| per ).+?)(?: ?[;,|] ?| and | )(\d[^ /]* ?(?:/|per ).+)$`),
		"a rule is one limit: write ${1}, and ${2} as another limit"},
	{regexp.MustCompile(`(?i)^([1-9]\d{0,2})[. ](\d{3})(?:[. ](\d{3}))?( ?[/a-z].*)$`),
		"thousands are parted by a comma or not at all: write ${1}${2}${3}${4}"},
	{regexp.MustCompile(`(?i)^(?:\d+\.0*[1-9]\d*|\d+,\d\d?|0,\d+) ?(?:/|per |r)`),
		"the count is a whole number: for 1.5 a second, write 3/2s"},
	{regexp.MustCompile(`^([\d.]+)m([ /].+)$`),
		"a million is a capital M: write ${1}M${2}"},
	{regexp.MustCompile(`(?i)^([^/]+(?:/ ?| per )\d+)( (?:burst|window|sliding|log).*)?$`),
		"the period needs a unit: for seconds, write ${1}s${2}"},
	{regexp.MustCompile(`(?i)(?:/ ?| per )(?:[02-9]|[\d.]{2,}) ?(?:mo|months?|y|yrs?|years?)\b`),
		"months and years differ in length: write month or year for one, or days for more, such as 60d"},
	{regexp.MustCompile(`^([^/]+(?:/ ?| per ))(?:1 ?)?M( .+)?$`),
		"an M may mean a minute or a month: write ${1}1m${2} or ${1}month"},
}

// hint returns the right spelling for a common mistake, or "". The text has only printable ASCII.
func hint(text string) string {
	if len(text) > maxHintBytes {
		return ""
	}
	for _, h := range hints {
		if match := h.mistake.FindStringSubmatchIndex(text); match != nil {
			return string(h.mistake.ExpandString(nil, h.advice, text, match))
		}
	}
	return ""
}

// Warning returns why a valid rule may not mean what its author thinks, or "".
func Warning(text string) string {
	var r Rule
	if r.set(strings.Join(Words(text), " ")) != nil {
		return ""
	}
	return r.RoundingWarning()
}

// RoundingWarning returns the real rate of a bucket, and a remedy, if that is over 1% above the stated
// one. Otherwise it returns "". A window is exact.
func (r Rule) RoundingWarning() string {
	if r.Window || r.Concurrent || r.Unlimited || r.Count == 0 {
		return ""
	}
	interval, lost := int64(r.Period)/r.Count, int64(r.Period)%r.Count
	if 100*lost <= interval*r.Count {
		return ""
	}
	return fmt.Sprintf("%d/%s refills at %d/%[2]s, since a bucket rounds the time per token down to whole nanoseconds: "+
		"count in larger units, such as thousands, or use a window", r.Count, r.PeriodString(), int64(r.Period)/interval)
}
