package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/describe"
	"github.com/cellserver/cellserver/internal/problem"
)

// A Report is what one node knows.
type Report struct {
	Problems []problem.Problem // those that the other fields of INFO do not show
	Notes    []string          // each follows the node's name
	Kinds    []string          // of all its problems, sorted
}

func (r *Report) add(p problem.Problem) { r.Problems = append(r.Problems, p) }

// addUnless makes a note of what the operator has probably chosen.
func (r *Report) addUnless(isMeant bool, p problem.Problem) {
	if isMeant {
		r.Notes = append(r.Notes, p.Text)
	} else {
		r.add(p)
	}
}

// addErrors makes a problem of the commonest series of each kind, and notes of a few others.
func (r *Report) addErrors(all []series, now, lastSuccess time.Duration, othersDecide bool) {
	const maxNotes = 3
	notes := 0
	for _, s := range all {
		text := fmt.Sprintf("%s %s in the last minute, most recently %s ago.", s.What, describe.Plural(s.count, "time"),
			describe.Wait(max(time.Second, now-s.last).Milliseconds()))
		if s.Client != "" {
			text += " The client was " + s.Client + "."
		}
		isListed := slices.ContainsFunc(r.Problems, func(p problem.Problem) bool { return p.Kind == s.Kind })
		switch {
		case !isListed && s.isProblem(now, lastSuccess, othersDecide):
			r.add(problem.Problem{Kind: s.Kind, Text: text, Remedy: s.Remedy, Page: s.Page})
		case notes < maxNotes && (s.count >= minErrorsInARow || s.key.Code != UnknownCommand): // which may be a password
			r.Notes, notes = append(r.Notes, text), notes+1
		}
	}
}

// UnknownCommand is the Code of the errors for such commands.
const UnknownCommand = "unknown_command"

// A Summary is a problem without its details.
type Summary struct {
	Kind string `json:"kind"`
	Text string `json:"text"`
}

// Summaries returns the problems of this node and of those that it hears from, with dead nodes first.
func (w *Watch) Summaries() []Summary {
	r, _, peers := w.evaluate()
	all := []Summary{}
	add := func(node string, kinds ...string) {
		for _, kind := range kinds {
			all = append(all, Summary{kind, node + " " + cmp.Or(problem.Summaries[kind], "has a problem")})
		}
	}
	for _, p := range peers {
		if p.IsDown {
			all = append(all, Summary{"down", p.Name + " is down"})
		}
	}
	add("This server", r.Kinds...)
	for _, p := range peers {
		if p.profile != nil {
			add(p.Name, p.Kinds...)
		}
	}
	return all
}
