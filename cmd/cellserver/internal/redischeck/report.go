package redischeck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/term"
	"github.com/cellserver/cellserver/keyspace"
)

// A kind says what a finding means for the answer.
type kind int

const (
	otherUse kind = iota // data or commands for which the Redis has to stay
	obstacle
	unseen
	note
	advice // on how to move, and so shown only with a yes
	byHand // what no further run would see; likewise
	kinds
)

var labels = [kinds]string{"In the way", "In the way", "Not seen", "Note", "Note", "Check by hand"}

// neverSeen is what the statistics and the keys of no server show.
var neverSeen = fmt.Sprintf("scripts' texts, commands' options, and whether a string can grow past %d bytes, "+
	"as a limiter's list of timestamps does", keyspace.MaxDataBytes)

// maxListed bounds the names in a line, so that the report stays short.
const maxListed = 8

// A Report is the answer, with its reasons.
type Report struct {
	product   string // such as Valkey
	throttles int64  // calls of CL.THROTTLE
	summary   string
	findings  [kinds][]string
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
		fmt.Fprintln(&b, term.Safe(r.summary))
	}
	for k, findings := range r.findings {
		if kind(k) >= advice && !r.Replaceable() {
			break
		}
		for _, text := range findings {
			fmt.Fprintf(&b, "%s: %s.\n", labels[k], term.Safe(text))
		}
	}
	return b.String() + r.answer() + "\n"
}

func (r *Report) answer() string {
	switch {
	case r.Replaceable():
		return "Yes: cellserver can replace this " + r.product + ", going by its commands and keys."
	case r.has(otherUse) && r.throttles == 0:
		return "No: keep this " + r.product + ". The check saw no CL.THROTTLE, so your rate limiter may itself need what is in the way, " +
			"and would then fail on cellserver. cellgate can replace a proxy's limiter, and the Go, Python and Node libraries an application's."
	case r.has(otherUse):
		return "No: keep this " + r.product + ", and give the code that calls CL.THROTTLE a second client for cellserver."
	case r.has(obstacle):
		return "No: cellserver cannot replace this " + r.product + " as it is set up."
	}
	return "Unknown: the check has not seen enough to say yes."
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
