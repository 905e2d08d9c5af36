package top

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/term"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

type report struct {
	Complete bool     `json:"complete"`
	Refused  []row    `json:"refused"`
	Notes    []string `json:"notes"`
}

// A row has its names as describe.Name writes them.
type row struct {
	Score   int64  `json:"score"`
	Key     string `json:"key"`
	Inexact string `json:"inexact,omitempty"` // cut or masked
	Caller  string `json:"caller,omitempty"`
	Reason  string `json:"reason,omitempty"` // of a policy: limit, ban, block or shadow
	Limit   string `json:"limit,omitempty"`  // the names of the policy and its limit
	Rule    string `json:"rule,omitempty"`
	Node    string `json:"node"`
}

func merge(rankings []ranking, count int) report {
	r := report{Complete: true, Refused: []row{}, Notes: []string{}}
	for _, one := range rankings {
		if one.err != nil {
			r.Complete = false
			r.Notes = append(r.Notes, fmt.Sprintf("The refusals of %s are missing: %v.", one.address, one.err))
		}
		for _, k := range one.keys {
			r.Refused = append(r.Refused, row{*k.Score, k.Name, k.Inexact, k.Customer, k.Reason, k.Limit, k.Rule, one.address})
		}
	}
	slices.SortFunc(r.Refused, func(a, b row) int { return cmp.Or(cmp.Compare(b.Score, a.Score), cmp.Compare(a.Key, b.Key)) })
	r.Refused = r.Refused[:min(count, len(r.Refused))]
	return r
}

// WriteText prints the report for people.
func (r report) WriteText(out io.Writer) {
	var rows [][]string
	for _, row := range r.Refused {
		name := cmp.Or(row.Caller, row.Key)
		if row.Caller == "" && row.Inexact != "" {
			name += " (" + row.Inexact + ")"
		}
		rows = append(rows, []string{describe.Number(row.Score), name, row.cause()})
	}
	switch {
	case len(rows) > 0:
		term.Table(out, []string{">REFUSED", "CALLER OR KEY", "BY"}, rows)
		fmt.Fprintln(out, "\nThe counts halve every minute. For details, run: cellserver usage NAME")
	case r.Complete:
		fmt.Fprintln(out, "No call was refused lately. A restart or a failover clears the counts.")
	default:
		fmt.Fprintln(out, "It is unknown who is refused.")
	}
	term.Notes(out, r.Notes)
}

func (r row) cause() string {
	switch {
	case r.Reason == "block":
		return "a block"
	case r.Reason == "ban":
		return "a ban in " + r.Limit
	case r.Reason == "shadow":
		return r.Limit + " (shadow: not enforced)"
	case r.Limit != "" && r.Rule != "":
		return r.Limit + ": " + r.Rule
	}
	return cmp.Or(r.Limit, r.Rule, "unknown")
}
