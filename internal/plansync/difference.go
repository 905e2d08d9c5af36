package plansync

import "slices"

// A change is a lasting assignment that the file has otherwise than the server.
type change struct {
	customer       customer
	kind, from, to string
}

// A difference is all that would change for one customer.
type difference struct {
	changes []change
	costs   []cost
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
