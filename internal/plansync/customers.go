package plansync

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The last two are also the kinds of assignment in CL.USAGE, and the words of CL.ASSIGN.
const (
	idColumn    = "id"
	planColumn  = "plan"
	cycleColumn = "cycle"
)

const (
	maxFaults      = 20 // that are shown, since one mistake can spoil every row
	maxQuotedBytes = 80 // of a value in a message
)

// A customer is a row of the file.
type customer struct {
	line   int
	id     string
	values []string // for each of the list's kinds, as the server spells it; empty for no assignment
}

// A list is what a file says.
type list struct {
	kinds     []string // plan, cycle or both
	customers []customer
}

func faultAt(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", line, fmt.Sprintf(format, args...))
}

func quote(value string) string {
	if len(value) > maxQuotedBytes {
		return strconv.Quote(value[:maxQuotedBytes]) + "..."
	}
	return strconv.Quote(value)
}

// customers checks all rows against the server's plans. Its error has a line for each fault.
func (t *table) customers(plans []string) (l list, err error) {
	for _, kind := range []string{planColumn, cycleColumn} {
		if t.column(kind) >= 0 {
			l.kinds = append(l.kinds, kind)
		}
	}
	var faults []error
	for _, r := range t.above {
		if c, err := t.customer(r, l.kinds, plans); err == nil && !isEmpty(c.values) {
			faults = append(faults, faultAt(r.line, "customer %s stands above the header: move line %d to the top",
				quote(c.id), t.header.line))
		}
	}
	seen := make(map[string]customer, len(t.rows))
	for _, r := range t.rows {
		if slices.EqualFunc(r.cells[:min(len(r.cells), len(t.header.cells))], t.header.cells, strings.EqualFold) {
			continue // the header of a further file that was appended
		}
		c, err := t.customer(r, l.kinds, plans)
		if first, isRepeated := seen[c.id]; err != nil {
			faults = append(faults, faultAt(r.line, "%v", err))
		} else if !isRepeated {
			seen[c.id], l.customers = c, append(l.customers, c)
		} else if !slices.Equal(first.values, c.values) {
			faults = append(faults, faultAt(r.line, "customer %s has %q here, but %q on line %d: keep one of the rows",
				quote(c.id), strings.Join(c.values, ","), strings.Join(first.values, ","), first.line))
		}
	}
	if more := len(faults) - maxFaults; more > 0 {
		faults = append(faults[:maxFaults], fmt.Errorf("and %d more", more))
	}
	return l, errors.Join(append(faults, t.checkEnd(l.kinds), checkRounding(l.customers))...)
}

func (t *table) customer(r row, kinds, plans []string) (c customer, err error) {
	switch width := len(t.header.cells); {
	case len(r.cells) < width:
		return c, fmt.Errorf("%s has %d of the header's %d cells: complete or remove the row, or export the file again if it was cut off",
			quote(strings.Join(r.cells, ",")), len(r.cells), width)
	case !isEmpty(r.cells[width:]):
		return c, fmt.Errorf("%s has more than the header's %d cells: put quotes around a cell that contains the separator",
			quote(strings.Join(r.cells, ",")), width)
	}
	c = customer{line: r.line, values: make([]string, len(kinds))}
	c.id, err = parseID(r.cells[t.column(idColumn)])
	for i, kind := range kinds {
		if cell := r.cells[t.column(kind)]; err != nil || cell == "" {
			continue
		} else if kind == planColumn {
			c.values[i], err = parsePlan(cell, plans)
		} else {
			c.values[i], err = parseCycle(cell)
		}
	}
	return c, err
}

// checkEnd refuses a file that may have been cut off after a separator, which would remove an assignment.
func (t *table) checkEnd(kinds []string) error {
	if !t.unended || len(t.rows) == 0 {
		return nil
	}
	last, width := t.rows[len(t.rows)-1], len(t.header.cells)
	if kind := t.header.cells[width-1]; len(last.cells) == width && last.cells[width-1] == "" && slices.Contains(kinds, kind) {
		return faultAt(last.line, "the file ends where the %s of %s would stand: if it was not cut off, add a line break",
			kind, quote(last.cells[t.column(idColumn)]))
	}
	return nil
}
