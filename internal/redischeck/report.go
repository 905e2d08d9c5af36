package redischeck

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A kind says what a finding means for the answer.
type kind int

const (
	otherUse kind = iota // an obstacle that a second client avoids
	obstacle
	unseen
	note
	kinds
)

var labels = [kinds]string{"In the way", "In the way", "Not seen", "Note"}

// maxListed bounds the names in a line, so that the report stays short.
const maxListed = 8

// A Report is the answer, with its reasons.
type Report struct {
	summary  string
	findings [kinds][]string
}

// add records a finding once, however many servers have it.
func (r *Report) add(k kind, format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.findings[k], text) {
		r.findings[k] = append(r.findings[k], text)
	}
}

func (r *Report) has(k kind) bool { return len(r.findings[k]) > 0 }

// Replaceable reports whether the answer is yes.
func (r *Report) Replaceable() bool { return !r.has(otherUse) && !r.has(obstacle) && !r.has(unseen) }

// String returns lines that are safe for a terminal: what was read, the findings, and the answer.
func (r *Report) String() string {
	var b strings.Builder
	if r.summary != "" {
		fmt.Fprintln(&b, printable(r.summary))
	}
	for k, findings := range r.findings {
		for _, text := range findings {
			fmt.Fprintf(&b, "%s: %s.\n", labels[k], printable(text))
		}
	}
	return b.String() + r.answer() + "\n"
}

func (r *Report) answer() string {
	switch {
	case r.Replaceable():
		return "Yes: cellserver can replace this Redis. Your applications need only the new address."
	case r.has(otherUse):
		return "No: keep this Redis, and give the rate limiter a second client for cellserver."
	case r.has(obstacle):
		return "No: cellserver cannot replace this Redis as it is set up."
	}
	return "Unknown: the check has not seen enough to say yes."
}

// printable escapes control characters, which any text from a server may have.
func printable(text string) string {
	var b strings.Builder
	for _, c := range text {
		if strconv.IsPrint(c) {
			b.WriteRune(c)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(c), "'"))
		}
	}
	return b.String()
}

func list(names []string) string {
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), len(names)-maxListed)
	}
	return strings.Join(names, ", ")
}

func count(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
