package web

import (
	"slices"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// This file gets the usage of a list's customers, for a page of the list or for its download.

const (
	// maxRows and maxRowLimits bound one request. The second counts the limits of all rows, since each
	// reply of CL.USAGE has those of the whole policy file.
	maxRows      = 1000
	maxRowLimits = 10_000
)

// A rowsRequest has identities as describe.Name writes them.
type rowsRequest struct {
	sessionOptions
	IDs []string
}

// A rowsAnswer has a row for each of the first identities, and for at least one. The page asks again for
// the others.
type rowsAnswer struct {
	Rows []customerRow `json:"rows"`
}

// A customerRow is a short form of a reply of CL.USAGE.
type customerRow struct {
	Cells   rowCells   `json:"cells"`
	Problem string     `json:"problem,omitempty"` // why the other fields are missing
	Plan    string     `json:"plan,omitempty"`    // the one in force
	States  []string   `json:"states,omitempty"`  // such as blocked, exempt, overridden, topped up and banned
	Limits  []rowLimit `json:"limits,omitempty"`
}

// rowCells are written by spreadsheetText.
type rowCells struct {
	ID            string `json:"id"`
	LastingPlan   string `json:"lasting_plan,omitempty"`
	TemporaryPlan string `json:"temporary_plan,omitempty"`
	Cycle         string `json:"cycle,omitempty"`
}

type rowLimit struct {
	Name    string `json:"name"` // with its policy
	Used    any    `json:"used"`
	Limit   any    `json:"limit"`           // -1: unlimited
	IsQuota bool   `json:"quota,omitempty"` // CL.SCAN USED goes by it
}

func (p *Port) describeRows(s *consoleSession, r rowsRequest) (answer rowsAnswer, err error) {
	ids := r.IDs[:min(len(r.IDs), maxRows)]
	for i := range ids {
		if ids[i], err = describe.ParseName(ids[i]); err != nil {
			return answer, err
		}
	}
	// How large a reply is shows only when it has come, so the pipelines begin short.
	for size, limits := 1, 0; len(ids) > 0 && limits < maxRowLimits; size *= 2 {
		batch := ids[:min(size, len(ids))]
		for i, usage := range p.usageOf(s, batch) {
			row := rowOf(batch[i], usage)
			answer.Rows, limits = append(answer.Rows, row), limits+len(row.Limits)
		}
		ids = ids[len(batch):]
	}
	return answer, nil
}

// usageOf runs CL.USAGE for identities, in one pipeline for each node.
func (p *Port) usageOf(s *consoleSession, ids []string) []result {
	view, byNode := p.View(), map[*cluster.Node][]int{}
	for i, id := range ids {
		owner := ownerOf(view, id)
		byNode[owner] = append(byNode[owner], i)
	}
	results := make([]result, len(ids))
	for node, indexes := range byNode {
		commands := make([][]string, len(indexes))
		for j, i := range indexes {
			commands[j] = []string{"CL.USAGE", ids[i]}
		}
		for j, r := range p.doAt(s, node, commands...) {
			if r.err != nil {
				r.reply, r.err = p.follow(s, commands[j], explainAt(node, r.err))
			}
			results[indexes[j]] = r
		}
	}
	return results
}

func rowOf(id string, r result) customerRow {
	row := customerRow{Cells: rowCells{ID: spreadsheetText(id)}}
	if r.err != nil {
		row.Problem = r.err.Error()
		return row
	}
	usage := toObject(r.reply)
	row.Plan = textOf(usage, "plan")
	add := func(state string, applies bool) {
		if applies && !slices.Contains(row.States, state) {
			row.States = append(row.States, state)
		}
	}
	add("blocked", usage["blocked"] == int64(1))
	add("exempt", usage["exempt"] == int64(1))
	for _, assignment := range toObjects(usage, "assignments") {
		switch kind, value := assignment["kind"], textOf(assignment, "value"); {
		case kind == "plan" && assignment["ends_at"] == nil:
			row.Cells.LastingPlan = spreadsheetText(value)
		case kind == "plan":
			row.Cells.TemporaryPlan = spreadsheetText(value)
		case kind == "cycle":
			row.Cells.Cycle = spreadsheetText(value)
		case kind == "extra":
			add("topped up", assignment["state"] == "active")
			add("top-up suspended", assignment["state"] != "active")
		default:
			add("overridden", kind == "limit")
		}
	}
	for _, policy := range toObjects(usage, "policies") {
		add("banned", policy["ban_ends_in_ms"] != nil)
		for _, limit := range toObjects(policy, "limits") {
			name := textOf(policy, "policy") + " " + textOf(limit, "name")
			rule, err := notation.ParseInForce(textOf(limit, "rule"))
			row.Limits = append(row.Limits, rowLimit{name, limit["used"], limit["limit"], err == nil && isFixedWindow(rule)})
		}
	}
	return row
}
