package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/server/problem"
)

// A Report is what one node knows.
type Report struct {
	Problems []problem.Problem // which may name clients, users and callers
	Public   []problem.Problem // its other problems, which tell no more than the other fields of INFO
	OfGroup  []problem.Problem // those that it shares with other nodes, which are public too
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

// addErrors lists the commonest problems of each kind, and notes of the other errors. With hidesNames, it
// quotes nothing that a client has sent.
func (r *Report) addErrors(all []finding, now time.Duration, hidesNames bool) {
	const maxOfKind, maxNotes = 4, 12
	listed, notes := map[string]int{}, 0
	for _, f := range all {
		switch {
		case f.isProblem() && listed[f.Kind] < maxOfKind:
			listed[f.Kind]++
			r.add(problem.Problem{Kind: f.Kind, Text: f.text(now, hidesNames), Remedy: f.Remedy, Page: f.Page})
		case f.isPassing():
		default:
			if notes++; notes <= maxNotes {
				r.Notes = append(r.Notes, f.text(now, hidesNames))
			}
		}
	}
	if notes > maxNotes {
		r.Notes = append(r.Notes, "has had "+describe.Plural(int64(notes-maxNotes), "rarer error")+" too.")
	}
}

// isPassing reports whether errors are too few even for a note. An unknown command may be a password that
// somebody has typed, and some clients send their first command before they log in.
func (f *finding) isPassing() bool {
	return f.Weight == Note && f.total < minFailures && (f.Code == UnknownCommand || f.Code == "NOAUTH")
}

func (f *finding) text(now time.Duration, hidesNames bool) string {
	what := f.What
	if f.Verbatim != "" && !hidesNames {
		what = f.Verbatim
	}
	text := fmt.Sprintf("%s %s in the last minute, most recently %s ago.", what, describe.Plural(f.total, "time"),
		describe.Wait(max(time.Second, now-f.last).Milliseconds()))
	if f.Client != "" {
		text += " The client was " + f.Client + "."
	}
	if f.User != "" && f.calls > 0 {
		calls := "calls of this command"
		if f.Command == Login {
			calls = "logins"
		}
		text += fmt.Sprintf(" Of that user's %s, %s of %s failed.", calls, describe.Number(f.failed), describe.Number(max(f.calls, f.failed)))
	}
	return text
}

// Summarized returns the report for a user who must not learn of other clients, users or callers.
func (r Report) Summarized() Report {
	const remedy = "For the details, ask as a user that may run CL.TOP, such as support."
	brief := Report{Public: r.Public, OfGroup: r.OfGroup, Kinds: r.Kinds}
	for _, p := range r.Problems {
		summary := problem.Problem{Kind: p.Kind, Text: summaryOf(p.Kind) + ".", Remedy: remedy, Page: "docs/operate/security.md#permissions"}
		if !slices.Contains(brief.Problems, summary) {
			brief.add(summary)
		}
	}
	if len(r.Notes) > 0 {
		brief.Notes = []string{"has notes that this user may not read. " + remedy}
	}
	return brief
}

func summaryOf(kind string) string { return cmp.Or(problem.Summaries[kind], "has a problem") }

// Login is the Command of all logins, by AUTH or by HELLO.
const Login = "auth"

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
			all = append(all, Summary{kind, node + " " + summaryOf(kind)})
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
