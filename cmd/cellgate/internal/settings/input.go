package settings

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// input holds the flags and the environment, and collects what is wrong with them, so that one
// attempt to start reports every fault.
type input struct {
	flags map[string][]string
	env   map[string]string

	faults  []error
	ignored []Ignored
}

// A value is the text of a setting, and the flag or variable that messages name as its origin.
type value struct {
	origin, text string
}

func (v value) isSet() bool { return v.text != "" }

func (v value) or(fallback string) value { return value{v.origin, cmp.Or(v.text, fallback)} }

func parseEnviron(environ []string) map[string]string {
	env := map[string]string{}
	for _, entry := range environ {
		name, text, _ := strings.Cut(entry, "=")
		if !isServiceLink(name, text) {
			env[name] = text
		}
	}
	return env
}

// isServiceLink recognizes what Kubernetes sets for each Service of the namespace. One named grpc
// or debug would otherwise pass for a port number.
func isServiceLink(name, text string) bool {
	protocol, _, _ := strings.Cut(text, "://")
	return strings.HasSuffix(name, "_PORT") && slices.Contains([]string{"tcp", "udp", "sctp"}, protocol)
}

func (in *input) variable(name string) value { return value{name, in.env[name]} }

func (in *input) hasFlag(name string) bool { return len(in.flags[name]) > 0 }

// option returns the last value of a flag, or else its variable's, or else its default.
func (in *input) option(name string) value {
	if texts := in.flags[name]; len(texts) > 0 {
		return value{"--" + name, texts[len(texts)-1]}
	}
	o, _ := findOption(name)
	return in.variable(o.variable).or(o.fallback)
}

func (in *input) fail(format string, args ...any) {
	in.faults = append(in.faults, fmt.Errorf(format, args...))
}

// reject quotes the value, so it is not for one that may hold a secret.
func (in *input) reject(v value, want string) {
	in.fail("%s is %q; want %s", v.origin, v.text, want)
}

// forbid fails for each of the values that is set.
func (in *input) forbid(because string, values ...value) {
	for _, v := range values {
		if v.isSet() {
			in.fail("%s is set, but %s", v.origin, because)
		}
	}
}

// ignore notes that a variable has no effect, if it is set.
func (in *input) ignore(name, reason string) {
	if in.variable(name).isSet() {
		in.ignored = append(in.ignored, Ignored{name, reason})
	}
}

func (in *input) boolean(v value) bool {
	on, err := strconv.ParseBool(v.or("false").text)
	if err != nil {
		in.reject(v, "true or false")
	}
	return on
}

// enabled reads a variable that is a switch.
func (in *input) enabled(name string) bool { return in.boolean(in.variable(name)) }

func (in *input) integer(v value, least, most int64) int64 {
	n, err := strconv.ParseInt(v.text, 0, 64)
	if err != nil || n < least || n > most {
		in.reject(v, fmt.Sprintf("a whole number from %d to %d", least, most))
	}
	return n
}

func (in *input) number(v value, least, most float64) float64 {
	n, err := strconv.ParseFloat(v.text, 64)
	if inRange := n >= least && n <= most; err != nil || !inRange {
		in.reject(v, fmt.Sprintf("a number from %v to %v", least, most))
	}
	return n
}

// duration takes its bounds as text, which is how the message shows them. most may be empty.
func (in *input) duration(v value, least, most string) time.Duration {
	d, err := time.ParseDuration(v.text)
	low, _ := time.ParseDuration(least)
	high, _ := time.ParseDuration(most)
	switch {
	case most == "" && (err != nil || d < low):
		in.reject(v, "a duration with a unit, at least "+least)
	case most != "" && (err != nil || d < low || d > high):
		in.reject(v, "a duration with a unit, from "+least+" to "+most)
	}
	return d
}

// choice returns the one of choices that the value is, in any case.
func (in *input) choice(v value, choices ...string) string {
	for _, choice := range choices {
		if strings.EqualFold(v.text, choice) {
			return choice
		}
	}
	in.reject(v, "one of "+strings.Join(choices, ", "))
	return choices[0]
}

// list splits at commas, and leaves out spaces and empty items.
func list(text string) []string {
	var items []string
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}
