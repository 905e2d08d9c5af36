package plansync

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

const (
	maxFaults      = 20 // that are shown, since one mistake can spoil every row
	maxQuotedBytes = 80 // of a value in a message
)

// A customer is a row of the file.
type customer struct {
	position int64 // in its list
	line     int
	id       string
	values   []string // for each of the list's kinds, as the server spells it; empty for no assignment

	dayMayBeLater bool // see parseCycle
}

// A list is what a file says.
type list struct {
	kinds     []string // plan, cycle or both
	customers recordList

	plansInForce bool // a plan may be a temporary one
}

// add appends a customer, and returns its position for at.
func (l *list) add(c customer) int64 {
	return l.customers.add(int64(c.line), append([]string{c.id, packBool(c.dayMayBeLater)}, c.values...)...)
}

func customerOf(position int64, r record) customer {
	return customer{position: position, line: int(r.number), id: r.fields[0], dayMayBeLater: r.fields[1] != "", values: r.fields[2:]}
}

func (l *list) at(position int64) customer { return customerOf(position, l.customers.at(position)) }

func (l *list) all() iter.Seq[customer] {
	return func(yield func(customer) bool) {
		for position, r := range l.customers.all() {
			if !yield(customerOf(position, r)) {
				return
			}
		}
	}
}

// An entry is what is kept of a row until the server's plans are known: its id and the cells of the
// other roles, or else its fault.
type entry struct {
	line                         int
	id, plan, cycle, zone, fault string
}

func (e entry) addTo(l *recordList) { l.add(int64(e.line), e.id, e.plan, e.cycle, e.zone, e.fault) }

func entryOf(r record) entry {
	return entry{int(r.number), r.fields[0], r.fields[1], r.fields[2], r.fields[3], r.fields[4]}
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

// customers checks all rows against the server's plans, and takes them out of the table. Its error is
// a shortage, or has a line for each fault.
func (t *table) customers(plans []string, g *guard) (l list, err error) {
	for _, kind := range []string{planColumn, cycleColumn} {
		if t.column(kind) >= 0 {
			l.kinds = append(l.kinds, kind)
		}
	}
	l.plansInForce = t.hasPlansInForce()
	var faults []error
	more := 0
	report := func(fault error) {
		if len(faults) < maxFaults {
			faults = append(faults, fault)
		} else {
			more++
		}
	}
	for _, r := range t.above {
		if c, err := t.entry(r).customer(l.kinds, plans); err == nil && !t.isTitle(r) {
			report(faultAt(r.line, "customer %s stands above the header: move line %d to the top",
				quote(c.id), t.header.line))
		}
	}
	seen := map[string]int64{} // positions by id
	for r := range t.rows.drain() {
		e := entryOf(r)
		c, err := e.customer(l.kinds, plans)
		if position, isRepeated := seen[c.id]; err != nil {
			report(faultAt(e.line, "%v", err))
		} else if !isRepeated {
			position = l.add(c)
			seen[l.at(position).id] = position // c.id would keep the table's memory in use
		} else if first := l.at(position); !slices.Equal(first.values, c.values) {
			report(faultAt(e.line, "customer %s has %q here, but %q on line %d: keep one of the rows",
				quote(c.id), strings.Join(c.values, ","), strings.Join(first.values, ","), first.line))
		}
		if err := g.step(); err != nil {
			return l, err
		}
	}
	if more > 0 {
		faults = append(faults, fmt.Errorf("and %d more", more))
	}
	faults = append(faults, t.checkEnd())
	if !t.wrapsNumbers {
		faults = append(faults, checkRounding(l.all()))
	}
	return l, errors.Join(faults...)
}

func (t *table) entry(r row) entry {
	id, err := t.identify(r)
	if err != nil {
		return entry{line: r.line, fault: err.Error()}
	}
	return entry{line: r.line, id: id, plan: t.cell(r, planColumn), cycle: t.cell(r, cycleColumn), zone: t.cell(r, zoneColumn)}
}

// identify returns a row's id, after the checks that need all its cells.
func (t *table) identify(r row) (id string, err error) {
	switch width := len(t.header.cells); {
	case len(r.cells) < width:
		return "", fmt.Errorf("%s has %d of the header's %d cells: complete or remove the row, or export the file again if it was cut off",
			quote(strings.Join(r.cells, ",")), len(r.cells), width)
	case !isEmpty(r.cells[width:]):
		return "", fmt.Errorf("%s has more than the header's %d cells: put quotes around a cell that contains the separator",
			quote(strings.Join(r.cells, ",")), width)
	}
	for _, role := range roles {
		if cell := t.cell(r, role); !utf8.ValidString(cell) {
			return "", fmt.Errorf("the %s %s is neither UTF-8 nor UTF-16: %s", role, quote(cell), saveAsUTF8)
		}
	}
	id, err = parseID(t.cell(r, idColumn))
	if err == nil && t.hasPlansInForce() && slices.ContainsFunc(r.cells, isNoteOfFailure) {
		err = fmt.Errorf("the console could not read %s, so its empty cells mean nothing: remove the row, or download the list again", quote(id))
	}
	return id, err
}

func (e entry) customer(kinds, plans []string) (c customer, err error) {
	if e.fault != "" {
		return c, errors.New(e.fault)
	}
	if (e.plan != "" || e.cycle != "") && describe.HashedID.MatchString(e.id) { // the plan would go to a caller of that name
		return c, fmt.Errorf("%s is only the console's hash of a long id: write the whole id in its place", quote(e.id))
	}
	c = customer{line: e.line, id: e.id, values: make([]string, len(kinds))}
	for i, kind := range kinds {
		switch {
		case err != nil:
		case kind == planColumn && e.plan != "":
			c.values[i], err = parsePlan(e.plan, plans)
		case kind == cycleColumn && e.cycle != "" && !isNull(e.cycle):
			c.values[i], c.dayMayBeLater, err = parseCycle(e.cycle, e.zone)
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

// isNoteOfFailure recognizes the note that the console's csv.js writes. These words are part of the format of
// files that users have stored.
func isNoteOfFailure(cell string) bool { return strings.HasPrefix(cell, "the usage is missing: ") }

// checkEnd refuses a file that may have been cut off after a separator, which would remove an assignment
// or a time zone.
func (t *table) checkEnd() error {
	if !t.unended || t.last.cells == nil {
		return nil
	}
	last, width := t.last, len(t.header.cells)
	for _, role := range roles {
		if role != idColumn && t.column(role) == width-1 && len(last.cells) == width && last.cells[width-1] == "" {
			return faultAt(last.line, "the file ends where the %s of %s would stand: if it was not cut off, add a line break",
				role, quote(t.cell(last, idColumn)))
		}
	}
	return nil
}
