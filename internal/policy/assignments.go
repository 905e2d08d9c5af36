package policy

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// What an assignment is about. An identity has at most one lasting and one temporary assignment with
// each subject. These are stored, and must not change. A server ignores a subject that it does not know.
const (
	PlanSubject   = "p" // the value is the plan's name
	BlockSubject  = "b"
	ExemptSubject = "e"
	CycleSubject  = limitstate.CycleSubject // the value is as ParseCycle returns it; always lasting
	limitSubject  = "l"                     // followed by policy:limit; the value is a rule as notation.Rule.Stored writes it
	extraSubject  = "x"                     // followed by policy:limit; the value is in extra.go; never lasting
)

// Notes are kept among the assignments, but are the server's own, and nobody is shown them. They are
// temporary, and their times are Unix ms.
const (
	grantedSubject  = "g"  // followed by policy:limit@end; "largest-sum series" of an extra with that EXAT
	startSubject    = "m"  // followed by policy:limit; see start.go
	endSubject      = "m@" // followed by an assignment's subject; see ended.go
	cutSubject      = "m<" // the same, as release 1.1.0 stores it if only a burst changes
	parkedSubject   = "m=" // followed by a counter's suffix; see parked.go
	monthEndSubject = "m>" // followed by policy:limit; see monthend.go
)

// IsNote reports whether an assignment is one of the server's own notes.
func IsNote(a limitstate.Assignment) bool {
	return len(a.Subject) > 0 && (a.Subject[0] == grantedSubject[0] || a.Subject[0] == startSubject[0])
}

// LimitSubject returns the subject of an override.
func LimitSubject(policy, limit []byte) string {
	return limitSubject + notation.Lower(string(policy)+":"+string(limit))
}

// ExtraSubject returns the subject of an extra.
func ExtraSubject(policy, limit []byte) string {
	return extraSubject + notation.Lower(string(policy)+":"+string(limit))
}

// Overridden reverses LimitSubject.
func Overridden(subject []byte) (policy, limit []byte, isOverride bool) {
	return cutNames(subject, limitSubject)
}

// ToppedUp reverses ExtraSubject.
func ToppedUp(subject []byte) (policy, limit []byte, isExtra bool) {
	return cutNames(subject, extraSubject)
}

func cutNames(subject []byte, kind string) (policy, limit []byte, ok bool) {
	if len(subject) == 0 || subject[0] != kind[0] {
		return nil, nil, false
	}
	return bytes.Cut(subject[1:], []byte(":"))
}

// Describe returns the kind of a subject as CL.USAGE names it, or "" for an unknown one, and the limit
// that it is about, if any.
func Describe(subject []byte) (kind string, policy, limit []byte) {
	if policy, limit, ok := Overridden(subject); ok {
		return "limit", policy, limit
	}
	if policy, limit, ok := ToppedUp(subject); ok {
		return "extra", policy, limit
	}
	return kinds[string(subject)], nil, nil
}

var kinds = map[string]string{PlanSubject: "plan", BlockSubject: "block", ExemptSubject: "exempt", CycleSubject: "cycle"}

// Assignments are those of one identity that have not ended. Of two with one subject, the temporary
// one comes first.
type Assignments []limitstate.Assignment

// Find returns the assignment that is in force for a subject, or nil.
func (as Assignments) Find(subject string) *limitstate.Assignment {
	for i := range as {
		if string(as[i].Subject) == subject {
			return &as[i]
		}
	}
	return nil
}

// With returns a sorted copy in which an assignment has taken the place of its like.
func (as Assignments) With(a limitstate.Assignment) Assignments {
	as = append(as.WithoutLike(a), a)
	limitstate.SortAssignments(as)
	return as
}

// WithoutLike returns a copy that lacks the assignment whose place a would take.
func (as Assignments) WithoutLike(a limitstate.Assignment) Assignments {
	return slices.DeleteFunc(slices.Clone(as), func(old limitstate.Assignment) bool { return TakesPlaceOf(a, old) })
}

// Without returns a copy that lacks a subject. With an extra, its notes go too.
func (as Assignments) Without(subject string) Assignments {
	names, isExtra := strings.CutPrefix(subject, extraSubject)
	return slices.DeleteFunc(slices.Clone(as), func(a limitstate.Assignment) bool {
		return string(a.Subject) == subject || isExtra && bytes.HasPrefix(a.Subject, []byte(grantedSubject+names+"@"))
	})
}

// WithoutNotes returns a copy with only what commands have assigned.
func (as Assignments) WithoutNotes() Assignments { return slices.DeleteFunc(slices.Clone(as), IsNote) }

// OnlyUsageNotes returns a copy with only the notes that belong to the usage, which are all but those on top-ups.
func (as Assignments) OnlyUsageNotes() Assignments {
	return slices.DeleteFunc(slices.Clone(as), func(a limitstate.Assignment) bool { return !bytes.HasPrefix(a.Subject, []byte(startSubject)) })
}

// Fit returns a copy with no more than an identity can have, and false if dropping notes does not suffice.
// Those on counts go first, since the others keep a top-up from being granted twice. Then the earliest end goes.
func (as Assignments) Fit() (_ Assignments, fits bool) {
	excess := max(0, limitstate.CountStored(as)-limitstate.MaxAssignments)
	notes := slices.DeleteFunc(slices.Clone(as), func(a limitstate.Assignment) bool { return !IsNote(a) })
	if excess > len(notes) {
		return nil, false
	}
	slices.SortStableFunc(notes, func(a, b limitstate.Assignment) int {
		return cmp.Or(cmp.Compare(b.Subject[0], a.Subject[0]), cmp.Compare(a.EndMillis, b.EndMillis))
	})
	return slices.DeleteFunc(slices.Clone(as), func(a limitstate.Assignment) bool {
		return slices.ContainsFunc(notes[:excess], func(note limitstate.Assignment) bool { return TakesPlaceOf(a, note) })
	}), true
}

// TakesPlaceOf reports whether two assignments have one subject, and are both lasting or both temporary.
func TakesPlaceOf(a, b limitstate.Assignment) bool {
	return bytes.Equal(a.Subject, b.Subject) && (a.EndMillis == limitstate.Lasting) == (b.EndMillis == limitstate.Lasting)
}

// IsCovered reports whether a temporary assignment lies over the i-th.
func (as Assignments) IsCovered(i int) bool {
	return i > 0 && bytes.Equal(as[i-1].Subject, as[i].Subject)
}
