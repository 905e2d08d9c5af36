package describe

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// Rule writes a rule for people who do not know the notation.
func Rule(rule notation.Rule) string {
	count := Number(rule.Count)
	if rule.Unlimited {
		count = "unlimited"
	}
	if rule.Concurrent {
		return count + " in flight"
	}
	if c := rule.Calendar; c != nil {
		text := count + " per " + notation.Lower(c.Period.String())
		if c.FirstDay > 1 || c.FirstSecond > 0 {
			text += " from day " + strings.Replace(string(c.AppendBeginning(nil)), "T", " at ", 1)
		}
		if c.Zone != nil && c.Zone != time.UTC {
			text += " (" + c.Zone.String() + ")"
		}
		return text
	}
	switch period := periodInWords(rule.Period); {
	case rule.Window && rule.Kind == gcra.Log: // every other algorithm can allow more in some stretch of that length
		return count + " in any " + period
	case rule.Window && rule.Kind == gcra.Sliding && !rule.Unlimited && rule.Count > 0:
		return "about " + count + " per " + period
	case rule.Burst != rule.Count && !rule.Unlimited:
		return count + " per " + period + " (" + Number(rule.Burst) + " at once)"
	default:
		return count + " per " + period
	}
}

var unitNames = map[string]string{"ms": "millisecond", "s": "second", "m": "minute", "h": "hour", "d": "day"}

func periodInWords(period time.Duration) string {
	text := notation.FormatDuration(period)
	unit := strings.TrimLeft(text, "0123456789")
	if n := strings.TrimSuffix(text, unit); n != "1" {
		return n + " " + unitNames[unit] + "s"
	}
	return unitNames[unit]
}

// Number writes a count with commas between the thousands.
func Number(n int64) string {
	if n < 1000 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%s,%03d", Number(n/1000), n%1000)
}
