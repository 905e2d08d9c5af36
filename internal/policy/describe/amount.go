package describe

import "strings"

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
