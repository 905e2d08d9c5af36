package plansync

import (
	"io"
	"time"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// ReadAssignments returns what a sync of the file would assign to each caller, given the plans that exist.
// It needs no server.
func ReadAssignments(content io.Reader, columns Columns, plans []string) (map[string]policy.Assignments, error) {
	file, g := &source{file: content}, newGuard(nil)
	t, err := readTable(file, columns, g)
	if file.failure() != nil {
		return nil, file.failure()
	} else if err != nil {
		return nil, err
	}
	l, err := t.customers(plans, g)
	if err != nil {
		return nil, err
	}
	subjects := map[string][]byte{planColumn: []byte(policy.PlanSubject), cycleColumn: []byte(policy.CycleSubject)}
	assigned := map[string]policy.Assignments{}
	for c := range l.all() {
		for i, value := range c.values {
			if value != "" {
				a := limitstate.Assignment{Subject: subjects[l.kinds[i]], Value: []byte(value), EndMillis: limitstate.Lasting}
				assigned[c.id] = assigned[c.id].With(a)
			}
		}
	}
	return assigned, nil
}

// ErrTwoDates is the error of ParseDay for a date such as 04/03/2026. It continues a sentence about the date.
var ErrTwoDates = errTwoDates

// ParseDay reads a date as databases and spreadsheets export it, if it has only one meaning.
func ParseDay(text string) (time.Time, error) { return parseDay(text) }
