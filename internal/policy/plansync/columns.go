package plansync

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The roles of columns. Plan and cycle are also kinds of assignment in CL.USAGE, and words of CL.ASSIGN.
const (
	idColumn    = "id"
	planColumn  = "plan"
	cycleColumn = "cycle"
	zoneColumn  = "zone"
)

var roles = []string{idColumn, planColumn, cycleColumn, zoneColumn}

// planInForce is a column of the console's downloads up to 0.5.0. It may hold a temporary plan.
const planInForce = "plan in force"

// usualNames are what exports call each role's column. Of several in one file, the first here is taken.
var usualNames = map[string][]string{
	idColumn: {"id", "customer_id", "caller_id", "account_id", "tenant_id", "organization_id", "organisation_id", "org_id",
		"client_id", "user_id", "customer", "caller"},
	planColumn:  {"plan", "plan_name", "plan_code", "plan_id", "subscription_plan", "tier", planInForce},
	cycleColumn: {"cycle", "billing_day", "billing_cycle_anchor", "billing_anchor", "billing_cycle", "billing_date"},
	zoneColumn: {"zone", "time_zone", "billing_time_zone", "tz", "time_zone_name", "time_zone_id", "tz_name", "iana_time_zone",
		"customer_time_zone", "account_time_zone", "user_time_zone"},
}

var wordBreaks = strings.NewReplacer(" ", "", "_", "", "-", "")

// spellsAlike takes Customer ID, customerId and customer_id for one name.
func spellsAlike(a, b string) bool {
	return strings.EqualFold(wordBreaks.Replace(a), wordBreaks.Replace(b))
}

// Columns has the names that the user has given to roles. An empty name leaves the role without a column.
type Columns map[string]string

// Set adds ROLE=NAME.
func (c Columns) Set(argument string) error {
	role, name, hasName := strings.Cut(argument, "=")
	role, name = strings.ToLower(trim(role)), trim(name)
	switch _, isRepeated := c[role]; {
	case !hasName || !slices.Contains(roles, role):
		return errors.New("want id, plan, cycle or zone, and after = the name of its column, as in id=customer_no")
	case isRepeated:
		return fmt.Errorf("the column of the %s is given twice", role)
	case role == idColumn && name == "":
		return errors.New("the id needs a column")
	}
	c[role] = name
	return nil
}

// named returns the positions of the cells that have a name, in any case.
func named(header []string, name string) (positions []int) {
	for i, cell := range header {
		if name != "" && strings.EqualFold(cell, name) {
			positions = append(positions, i)
		}
	}
	return positions
}

// candidates returns the positions of the cells that have a usual name of a role, the best first.
func candidates(header []string, role string) (positions []int) {
	for _, name := range usualNames[role] {
		for i, cell := range header {
			if spellsAlike(cell, name) {
				positions = append(positions, i)
			}
		}
	}
	return positions
}

// hasOwnNames reports whether a header has id, and plan or cycle. Releases up to 0.5.0 read such a file by
// these three names alone. So no other name for these roles counts in it, unless the user gives it.
func hasOwnNames(header []string) bool {
	return named(header, idColumn) != nil && (named(header, planColumn) != nil || named(header, cycleColumn) != nil)
}

// isHeader reports whether a row has a given or a usual name for the id, and one for the plan or the cycle.
func (c Columns) isHeader(cells []string) bool {
	has := func(role string) bool { return named(cells, c[role]) != nil || candidates(cells, role) != nil }
	return has(idColumn) && (has(planColumn) || has(cycleColumn))
}

// choose returns the position of each role's column in a header.
func (c Columns) choose(header []string) (map[string]int, error) {
	chosen, roleAt := map[string]int{}, map[int]string{}
	for _, role := range roles { // the given names come first, so that no other role takes their columns
		if c[role] == "" {
			continue
		}
		found := named(header, c[role])
		if found == nil {
			return nil, fmt.Errorf("no column is called %s: the header is %s", quote(c[role]), quote(strings.Join(header, ",")))
		} else if other := roleAt[found[0]]; other != "" {
			return nil, fmt.Errorf("the column %s cannot be both the %s and the %s", quote(c[role]), other, role)
		}
		chosen[role], roleAt[found[0]] = found[0], role
	}
	has := func(role string) bool { _, ok := chosen[role]; return ok }
	for _, role := range roles {
		if _, isGiven := c[role]; isGiven || (role == zoneColumn && !has(cycleColumn)) {
			continue
		}
		found := candidates(header, role)
		if hasOwnNames(header) && role != zoneColumn {
			found = named(header, role)
		}
		if found = slices.DeleteFunc(found, func(i int) bool { return roleAt[i] != "" }); len(found) > 0 {
			chosen[role], roleAt[found[0]] = found[0], role
		}
	}
	for _, role := range roles {
		if name := header[chosen[role]]; has(role) && len(named(header, name)) > 1 {
			return nil, fmt.Errorf("two columns are called %s: rename one", quote(name))
		}
	}
	if !has(idColumn) || !has(planColumn) && !has(cycleColumn) {
		return nil, errors.New("--column leaves no column for the id, or none for the plan and the cycle")
	} else if has(zoneColumn) && !has(cycleColumn) {
		return nil, errors.New("a time zone applies only to a billing day: name its column too, with --column cycle=NAME")
	}
	return chosen, nil
}

// describeColumns returns lines that name the columns which are used and those which are not, and say how
// to use one that has a usual name.
func (t *table) describeColumns(given Columns) (lines []string) {
	header := t.header.cells
	var used, ignored, advice []string
	isUsed := map[int]bool{}
	for _, role := range roles {
		if at := t.column(role); at >= 0 {
			used, isUsed[at] = append(used, quote(header[at])+" as the "+role), true
		}
	}
	for i, name := range header {
		if !isUsed[i] && name != "" {
			ignored = append(ignored, quote(name))
		}
	}
	for _, role := range roles {
		_, isGiven := given[role]
		for _, i := range candidates(header, role) {
			// A usual name has nothing that a shell would expand.
			flag := fmt.Sprintf("--column '%s=%s'", role, header[i])
			switch at := t.column(role); {
			case isGiven || isUsed[i]:
			case at >= 0:
				advice = append(advice, fmt.Sprintf("note: the %s is taken from %q, not from %q; to change that, add %s",
					role, header[at], header[i], flag))
			case role != zoneColumn || t.column(cycleColumn) >= 0 || candidates(header, cycleColumn) != nil:
				advice = append(advice, fmt.Sprintf("note: %q is ignored; to use it as the %s, add %s", header[i], role, flag))
			}
		}
	}
	lines = []string{"columns used: " + strings.Join(used, ", ")}
	if ignored != nil {
		lines = append(lines, "columns ignored: "+strings.Join(ignored, ", "))
	}
	return append(lines, advice...)
}

// adviceOnColumns returns what follows the error for faulty rows if the sync has guessed a column, or else "".
func (t *table) adviceOnColumns() string {
	const advice = " (if a column is misread, name another or none, as in --column %s=)"
	switch {
	case t.column(zoneColumn) >= 0:
		return fmt.Sprintf(advice, zoneColumn)
	case !hasOwnNames(t.header.cells):
		return fmt.Sprintf(advice, cycleColumn)
	}
	return ""
}
