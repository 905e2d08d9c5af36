package describe

import (
	"strings"
	"time"
)

// Plural writes a count with its noun, as in "1 call" and "1,200 policies".
func Plural(n int64, noun string) string {
	switch {
	case n == 1:
	case strings.HasSuffix(noun, "cy"):
		noun = strings.TrimSuffix(noun, "y") + "ies"
	default:
		noun += "s"
	}
	return Number(n) + " " + noun
}

// Wait writes a length of time roughly, as the console's format.js does.
func Wait(millis int64) string {
	seconds := max(1, (millis-1)/1000+1)
	for _, unit := range []struct {
		name    string
		seconds int64
	}{{"day", 86400}, {"hour", 3600}, {"minute", 60}} {
		if seconds >= 2*unit.seconds {
			return Plural((seconds+unit.seconds/2)/unit.seconds, unit.name)
		}
	}
	return Plural(seconds, "second")
}

// When says when a wait that begins now is over. It gives the date of a long one, in now's zone.
func When(now time.Time, millis int64) string {
	if millis < 120_000 {
		return "in " + Wait(millis)
	}
	return "in " + Wait(millis) + ", on " + moment(now, millis)
}

// Until is When for a state that lasts so long.
func Until(now time.Time, millis int64) string {
	return "until " + moment(now, millis) + " (" + Wait(millis) + " from now)"
}

func moment(now time.Time, millis int64) string {
	layout := "Mon 2 Jan, 15:04 MST"
	if millis > 300*86400_000 {
		layout = "Mon 2 Jan 2006, 15:04 MST"
	}
	return time.UnixMilli(now.UnixMilli() + millis).In(now.Location()).Round(time.Minute).Format(layout)
}
