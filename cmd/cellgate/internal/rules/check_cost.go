package rules

import (
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// CostHeader is where a proxy puts a cost. Rules cannot name another header: the shipped proxy files
// remove this one from what a client sends, and pass on all others.
const CostHeader = "X-Cellgate-Cost"

// A Cost is what a descriptor of the check section charges.
type Cost struct {
	From CostSource
	Hits uint64 // if From is CostFixed; 0 only looks at the limit
}

// A CostSource says where a cost comes from.
type CostSource uint8

// The sources of a cost.
const (
	CostFixed      CostSource = iota
	CostOfHeader              // CostHeader of the request to /check
	CostOfResponse            // CostHeader of a later request to /charge; /check only looks
)

// ParseCost reads decimal digits. A number that is too large counts as the largest, so that it is
// still charged.
func ParseCost(text string) (hits uint64, ok bool) {
	if text == "" || strings.Trim(text, "0123456789") != "" {
		return 0, false
	}
	hits, _ = strconv.ParseUint(text, 10, 64)
	return hits, true
}

// cost reads the cost of a descriptor. n is nil if it has none.
func (r *reader) cost(n *yaml.Node) Cost {
	if n == nil {
		return Cost{Hits: 1}
	}
	switch text := strings.ToLower(n.Value); text {
	case "header":
		return Cost{From: CostOfHeader}
	case "response":
		return Cost{From: CostOfResponse}
	default:
		hits, ok := ParseCost(strings.ReplaceAll(text, "_", ""))
		if !ok {
			r.fail(n, "cost must be a whole number from 0, header or response, not %.60q; the header is always %s", n.Value, CostHeader)
		}
		return Cost{Hits: hits}
	}
}
