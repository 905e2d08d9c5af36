package plansync

import (
	"iter"
	"slices"
)

// A change is a lasting assignment that the file has otherwise than the server.
type change struct {
	customer       customer
	kind, from, to string
}

// A difference is all that would change for one customer.
type difference struct {
	has     []assignment
	changes []change
}

// A differenceList keeps only what each customer has. The changes and their costs follow from that,
// and would take several times the memory.
type differenceList struct{ records recordList }

const fieldsOfAssignment = 6

func (d *differenceList) add(c customer, has []assignment) {
	fields := make([]string, 0, len(has)*fieldsOfAssignment)
	for _, a := range has {
		fields = append(fields, a.kind, a.policy, a.limit, a.value, packBool(a.isTemporary), packBool(a.isActive))
	}
	d.records.add(c.position, fields...)
}

// all returns the differences, given the list that their customers are from.
func (d *differenceList) all(l list) iter.Seq[difference] {
	return func(yield func(difference) bool) {
		for _, r := range d.records.all() {
			var has []assignment
			for f := range slices.Chunk(r.fields, fieldsOfAssignment) {
				has = append(has, assignment{f[0], f[1], f[2], f[3], f[4] != "", f[5] != ""})
			}
			if changes, _ := l.changesFor(l.at(r.number), has); !yield(difference{has, changes}) {
				return
			}
		}
	}
}

func (d *differenceList) changes(l list) iter.Seq[change] {
	return func(yield func(change) bool) {
		for one := range d.all(l) {
			for _, c := range one.changes {
				if !yield(c) {
					return
				}
			}
		}
	}
}

// The warnings are about changes that the file asks for, but that its author may not mean.
const (
	warnMadeLasting = "a temporary plan becomes lasting, which undoes a cancellation or keeps a trial for good; " +
		"if that is not meant, give the plan that follows its end"
	warnPlanInForce = `the new lasting plan is from the column "plan in force", so it may be a trial that has ended`
	warnShortMonth  = "the new billing day is from the last date of a short month, so the true day may be later; " +
		"if so, give the day or the date of the sign-up"
)

// changesFor compares a row with the assignments that its customer has.
func (l list) changesFor(c customer, has []assignment) (changes []change, warnings []string) {
	for i, kind := range l.kinds {
		from, to, warning := lasting(has, kind), c.values[i], ""
		isTemporaryNow := to != "" && to == temporary(has, kind)
		switch {
		case kind == cycleColumn && c.dayMayBeLater:
			if to = withLaterDay(to, from); to == c.values[i] {
				warning = warnShortMonth
			}
		case kind == cycleColumn || to == "":
		case l.plansInForce && isTemporaryNow: // the row does not tell the lasting plan
			to = from
		case l.plansInForce:
			warning = warnPlanInForce
		case isTemporaryNow:
			// A trial that was bought looks the same as a cancellation, so the file must decide.
			warning = warnMadeLasting
		}
		if from == to {
			continue
		}
		if changes = append(changes, change{c, kind, from, to}); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return changes, warnings
}

// applied returns a copy of assignments with changes made.
func applied(all []assignment, changes []change) []assignment {
	all = slices.Clone(all)
	for _, c := range changes {
		all = slices.DeleteFunc(all, func(a assignment) bool { return a.kind == c.kind && !a.isTemporary })
		if c.to != "" {
			all = append(all, assignment{kind: c.kind, value: c.to})
		}
	}
	return all
}
