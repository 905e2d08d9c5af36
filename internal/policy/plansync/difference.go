package plansync

import (
	"iter"
	"slices"
	"strconv"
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

// A differenceList keeps only what each customer has, and whether its cycle must wait. The changes and their costs follow from that,
// and would take several times the memory.
type differenceList struct{ records recordList }

const fieldsOfAssignment = 6

func (d *differenceList) add(c customer, has []assignment, cycleWaits bool) {
	fields := append(make([]string, 0, 1+len(has)*fieldsOfAssignment), packBool(cycleWaits))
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
			for f := range slices.Chunk(r.fields[1:], fieldsOfAssignment) {
				has = append(has, assignment{f[0], f[1], f[2], f[3], f[4] != "", f[5] != ""})
			}
			changes, _ := l.changesFor(l.at(r.number), has)
			if cycleWaits := r.fields[0] != ""; cycleWaits {
				changes = withoutCycle(changes)
			}
			if !yield(difference{has, changes}) {
				return
			}
		}
	}
}

// changes returns them in the order in which they are sent. A customer's cycle comes before its plan, so
// that a new plan's usage never passes through a month of the old billing day, which might reset it.
func (d *differenceList) changes(l list) iter.Seq[change] {
	return func(yield func(change) bool) {
		for one := range d.all(l) {
			for _, c := range slices.Backward(one.changes) {
				if !yield(c) {
					return
				}
			}
		}
	}
}

// The warnings are about rows that may not say what their author means.
const (
	warnStaysTemporary = "the plan stays temporary, because it may be cancelled or a trial; " +
		"if it is to outlast its end, assign it with CL.ASSIGN"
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
			day, timeAndZone := cutDay(to)
			if storedDay, _ := cutDay(from); storedDay >= day {
				to = strconv.Itoa(storedDay) + timeAndZone
			} else {
				warning = warnShortMonth
			}
		case kind == cycleColumn || to == "":
		case l.plansInForce && isTemporaryNow: // the row does not tell the lasting plan
			to = from
		case l.plansInForce:
			warning = warnPlanInForce
		case isTemporaryNow:
			// Billing systems list a cancelled plan until its end. If the file still has it after that, it is assigned then.
			if from != to {
				to, warnings = from, append(warnings, warnStaysTemporary)
			}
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
