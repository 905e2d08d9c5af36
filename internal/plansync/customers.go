package plansync

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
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

	dayMayBeLater bool // see parseCycle
}

// A list is what a file says.
type list struct {
	kinds     []string // plan, cycle or both
	customers []customer

	plansInForce bool // a plan may be a temporary one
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
	l.plansInForce = t.hasPlansInForce()
	var faults []error
	for _, r := range t.above {
		if c, err := t.customer(r, l.kinds, plans); err == nil && !t.isTitle(r) {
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
	return l, errors.Join(append(faults, t.checkEnd(), checkRounding(l.customers))...)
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
	for _, role := range roles {
		if cell := t.cell(r, role); !utf8.ValidString(cell) {
			return c, fmt.Errorf("the %s %s is neither UTF-8 nor UTF-16: %s", role, quote(cell), saveAsUTF8)
		}
	}
	c = customer{line: r.line, values: make([]string, len(kinds))}
	c.id, err = parseID(t.cell(r, idColumn))
	if err == nil && t.hasPlansInForce() && slices.ContainsFunc(r.cells, isNoteOfFailure) {
		err = fmt.Errorf("the console could not read %s, so its empty cells mean nothing: remove the row, or download the list again", quote(c.id))
	}
	for i, kind := range kinds {
		if cell := t.cell(r, kind); err != nil || cell == "" {
			continue
		} else if kind == planColumn {
			c.values[i], err = parsePlan(cell, plans)
		} else {
			c.values[i], c.dayMayBeLater, err = parseCycle(cell, t.cell(r, zoneColumn))
		}
	}
	return c, err
}

// isTitle reports whether a row above the header is no customer, although it can be read as one. A title
// may well have the date of the export where the billing days stand.
func (t *table) isTitle(r row) bool {
	day, _, _ := strings.Cut(t.cell(r, cycleColumn), "@")
	return t.cell(r, planColumn) == "" && !billingDay.MatchString(strings.TrimSpace(day))
}

// hasPlansInForce reports whether the plans are from a download of the console up to 0.5.0.
func (t *table) hasPlansInForce() bool {
	at := t.column(planColumn)
	return at >= 0 && spellsAlike(t.header.cells[at], planInForce)
}

func isNoteOfFailure(cell string) bool { return strings.HasPrefix(cell, "the usage is missing: ") }

// checkEnd refuses a file that may have been cut off after a separator, which would remove an assignment
// or a time zone.
func (t *table) checkEnd() error {
	if !t.unended || len(t.rows) == 0 {
		return nil
	}
	last, width := t.rows[len(t.rows)-1], len(t.header.cells)
	for _, role := range roles {
		if role != idColumn && t.column(role) == width-1 && len(last.cells) == width && last.cells[width-1] == "" {
			return faultAt(last.line, "the file ends where the %s of %s would stand: if it was not cut off, add a line break",
				role, quote(t.cell(last, idColumn)))
		}
	}
	return nil
}
