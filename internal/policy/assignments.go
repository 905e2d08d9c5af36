package policy

import (
	"bytes"
	"errors"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/internal/notation"
)

// What an assignment is about. An identity has at most one lasting and one temporary assignment with
// each subject. These are stored, and must not change. A server ignores a subject that it does not know.
const (
	PlanSubject   = "p" // the value is the plan's name
	BlockSubject  = "b"
	ExemptSubject = "e"
	CycleSubject  = "c" // the value is day or day@zone; always lasting
	limitSubject  = "l" // followed by policy:limit; the value is a rule as notation.Rule.Stored writes it
	extraSubject  = "x" // followed by policy:limit; the value is as ExtraValue writes it; never lasting
)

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

// ExtraValue returns the value of an extra: its amount, and after a space the end that the command
// gave, in Unix ms, unless that is limitstate.Lasting. The assignment itself may end sooner, with its
// period, and that end moves with the billing day.
func ExtraValue(amount, givenEndMillis int64) []byte {
	value := strconv.AppendInt(nil, amount, 10)
	if givenEndMillis == limitstate.Lasting {
		return value
	}
	return strconv.AppendInt(append(value, ' '), givenEndMillis, 10)
}

// GivenEnd returns the end in the value of an extra.
func GivenEnd(value []byte) (endMillis int64) {
	_, digits, _ := bytes.Cut(value, []byte(" "))
	if endMillis, err := strconv.ParseInt(string(digits), 10, 64); err == nil && endMillis > 0 {
		return endMillis
	}
	return limitstate.Lasting
}

// ShownValue returns the value of an assignment for people, which for an extra is its amount.
func ShownValue(a limitstate.Assignment) []byte {
	if _, _, isExtra := ToppedUp(a.Subject); isExtra {
		a.Value, _, _ = bytes.Cut(a.Value, []byte(" "))
	}
	return a.Value
}

var errCycle = errors.New("want a day from 1 to 31 and perhaps a time zone, as in 15 or 15@Europe/Berlin")

// ParseCycle reads a billing day, and returns it as it is stored. A zone stays even if it is UTC, since
// it replaces the rule's.
func ParseCycle(text string) (value string, err error) {
	day, zone, hasZone := strings.Cut(text, "@")
	if n, err := strconv.ParseUint(day, 10, 8); err != nil || len(day) > 2 || n < 1 || n > 31 || strings.ContainsAny(zone, " \t") {
		return "", errCycle
	}
	rule, err := notation.Parse("1/month:" + text)
	if err != nil {
		return "", err
	}
	if value = strings.TrimLeft(day, "0"); hasZone {
		value += "@" + rule.Calendar.Zone.String()
	}
	return value, nil
}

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

// IsCovered reports whether a temporary assignment lies over the i-th.
func (as Assignments) IsCovered(i int) bool {
	return i > 0 && bytes.Equal(as[i-1].Subject, as[i].Subject)
}
