package rules

import (
	"math"
	"regexp"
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

// decimal is a number from 0 as programs print a float: 600.0, 1.0E7 or 5e-05.
var decimal = regexp.MustCompile(`^[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]{1,3})?$`)

// ParseCost reads a number in a header, and rounds it up. A number that is too large counts as the
// largest, so that it is still charged.
func ParseCost(text string) (hits uint64, ok bool) {
	if hits, ok = parseDigits(text); ok || !decimal.MatchString(text) {
		return hits, ok
	}
	if cost, _ := strconv.ParseFloat(text, 64); cost < math.MaxUint64 {
		return uint64(math.Ceil(cost)), true
	}
	return math.MaxUint64, true
}

func parseDigits(text string) (n uint64, ok bool) {
	if text == "" || strings.Trim(text, "0123456789") != "" {
		return 0, false
	}
	n, _ = strconv.ParseUint(text, 10, 64) // the largest, if it is out of range
	return n, true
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
		hits, ok := parseDigits(strings.ReplaceAll(text, "_", ""))
		if !ok {
			r.fail(n, "cost must be a whole number from 0, header or response, not %.60q; the header is always %s", n.Value, CostHeader)
		}
		return Cost{Hits: hits}
	}
}
