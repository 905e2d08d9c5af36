package limiter

import (
	"fmt"
	"slices"
	"strings"
)

// A costSheet has what a Reservation has been told, in a line for each position in its call.
type costSheet []costLine

type costLine struct {
	name     string
	isPolicy bool
	isPlace  bool // the call itself shows that it is on requests in flight
	estimate int64
	given    bool  // the estimate is not the default
	cost     int64 // the estimate, until something is reported
	reported bool
}

func newCostSheet(c *mixedCall) costSheet {
	sheet := make(costSheet, len(c.isPolicy))
	for i := range c.all.Limits {
		s := &c.all.Limits[i]
		sheet[s.position] = costLine{
			name: s.Name, isPlace: s.Algorithm == Concurrency,
			estimate: s.Cost, given: c.limits[i].Cost != 0, cost: s.Cost,
		}
	}
	for i := range c.all.policies {
		p := &c.all.policies[i]
		sheet[p.position] = costLine{
			name: p.Name, isPolicy: true, isPlace: p.fallsBackOnPlaces(),
			estimate: p.Cost, given: c.policies[i].Cost != 0, cost: p.Cost,
		}
	}
	return sheet
}

// positionsOf returns the lines that a cost goes to.
func (sheet costSheet) positionsOf(tokens int64, names []string) (positions []int, err error) {
	if tokens < 0 {
		return nil, fmt.Errorf("limiter: the cost %d is negative", tokens)
	}
	for _, name := range names {
		if !slices.ContainsFunc(sheet, func(line costLine) bool { return line.isNamed(name) }) {
			return nil, fmt.Errorf("limiter: the reservation has no limit or policy named %.80q", name)
		}
	}
	rank := 0
	for _, line := range sheet {
		rank = max(rank, line.rank())
	}
	for i, line := range sheet {
		switch {
		case len(names) > 0 && !slices.ContainsFunc(names, line.isNamed):
		case len(names) == 0 && line.rank() < rank:
		case len(names) == 0 && len(positions) > 0 && line.name != sheet[positions[0]].name:
			first := sheet[positions[0]].name
			return nil, fmt.Errorf("limiter: both %q and %q could take the cost, so name the limit, as in Add(%d, %q)",
				first, line.name, tokens, sheet.largest())
		default:
			positions = append(positions, i)
		}
	}
	return positions, nil
}

// rank is highest for the lines that a cost without a name goes to. The others count the call itself.
func (line costLine) rank() int {
	switch {
	case line.isPlace:
		return -1
	case line.estimate != 1:
		return 2
	case line.given:
		return 1
	}
	return 0
}

// largest returns the name with the largest estimate, which most likely counts tokens. It reads only
// what never changes.
func (sheet costSheet) largest() (name string) {
	most := int64(-1)
	for i := range sheet {
		if line := &sheet[i]; line.estimate > most {
			name, most = line.name, line.estimate
		}
	}
	return name
}

func (line costLine) isNamed(name string) bool {
	return line.name == name || line.isPolicy && strings.EqualFold(line.name, name)
}

// report returns the tokens that were added, or else by how much the line's cost has changed.
func (sheet costSheet) report(position int, tokens int64, adding bool) (change int64) {
	line, tokens := &sheet[position], min(tokens, maxTokens)
	if adding && !line.reported {
		line.cost = 0
	}
	if change = tokens - line.cost; adding {
		change = tokens
	}
	line.cost, line.reported = min(line.cost+change, maxTokens), true
	return change
}

func (sheet costSheet) totals() []int64 {
	costs := make([]int64, len(sheet))
	for i := range sheet {
		costs[i] = sheet[i].cost
	}
	return costs
}
