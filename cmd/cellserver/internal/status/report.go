package status

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/term"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

type report struct {
	Well     bool      `json:"well"`
	Leader   string    `json:"leader,omitempty"`
	Nodes    []row     `json:"nodes"`
	Problems []problem `json:"problems"`
	Notes    []string  `json:"notes"`

	title   string
	verdict string // if there is no problem
}

type row struct {
	Address  string `json:"address"`
	ID       string `json:"id,omitempty"`
	Role     string `json:"role"` // master, replica, none or unknown
	Slots    int    `json:"slots,omitempty"`
	Error    string `json:"error,omitempty"`
	*figures        // nil with an Error

	name string
}

type figures struct {
	Version        string `json:"version"`
	Master         string `json:"master,omitempty"`
	Revision       string `json:"revision,omitempty"`
	LagBytes       *int64 `json:"lag_bytes,omitempty"`
	MemoryBytes    int64  `json:"memory_bytes"`
	MaxMemoryBytes int64  `json:"maxmemory_bytes"`
	Persistence    string `json:"persistence"`
	PolicyDigest   string `json:"policy_digest,omitempty"`
	Allowed        int64  `json:"allowed_per_second"`
	Refused        int64  `json:"refused_per_second"`

	// The two above count limits, and these count calls.
	AllowedCalls int64 `json:"allowed_calls_per_second"`
	RefusedCalls int64 `json:"refused_calls_per_second"`
}

// newReport takes the nodes, the other servers that the URL leads to, and the Sentinels' answers to CKQUORUM.
func newReport(nodes, outsiders group, quorums []error) report {
	ofSentinels, notes := checkQuorum(quorums)
	r := report{
		Problems: append(nodes.problems(), slices.Concat(checkOutsiders(outsiders), ofSentinels)...), Notes: append(nodes.notes(), notes...),
		title: describe.Plural(int64(len(nodes)), "server"), verdict: "All is well.",
	}
	r.Well = len(r.Problems) == 0
	if nodes.has((*node).isMember) {
		r.title = "Cluster of " + describe.Plural(int64(len(nodes)), "node")
	}
	if leader := nodes.leader(); leader != nil {
		r.Leader = leader.member.Address
		r.title += ", leader " + leader.name
	}
	for _, n := range nodes {
		r.Nodes = append(r.Nodes, nodes.rowOf(n))
	}
	return r
}

func (g group) rowOf(n *node) row {
	r := row{Address: cmp.Or(n.member.Address, n.address), ID: n.member.ID, Role: n.role(), Slots: n.member.Slots, name: n.name}
	if !n.answers() {
		r.Error = n.err.Error()
		return r
	}
	r.figures = &figures{
		Version: cmp.Or(n.info["cellserver_version"], "Redis"), Master: n.info.Master(), Revision: n.info["revision"],
		MemoryBytes: n.info.Int("used_memory"), MaxMemoryBytes: n.info.Int("maxmemory"),
		Persistence: persistence(n), PolicyDigest: n.info["policy_digest"],
		Allowed: n.rate("throttle_allowed"), Refused: n.rate("throttle_limited"),
		AllowedCalls: n.rate("allowed_calls"), RefusedCalls: n.rate("refused_calls"),
	}
	if lag, ok := g.lag(n); ok {
		r.LagBytes = &lag
	}
	return r
}

func persistence(n *node) string {
	switch {
	case n.disk().FailingFile() != "":
		return "fails"
	case n.info["aof_enabled"] == "1":
		return "aof"
	case n.info["snapshots_enabled"] == "1":
		return "rdb"
	case n.tellsHealth():
		return "off"
	}
	return "no aof"
}

// WriteText prints the report for people.
func (r report) WriteText(out io.Writer) {
	if slices.ContainsFunc(r.Nodes, func(n row) bool { return n.figures != nil }) {
		r.writeNodes(out)
	}
	if r.Well {
		fmt.Fprintln(out, r.verdict)
	} else {
		fmt.Fprintln(out, describe.Plural(int64(len(r.Problems)), "problem")+":")
	}
	for _, p := range r.Problems {
		fmt.Fprintln(out)
		term.Paragraph(out, "- ", p.Text)
		term.Paragraph(out, "  ", p.Remedy)
		if p.Command != "" { // on one line, for copying
			fmt.Fprintln(out, "    "+term.Safe(p.Command))
		}
		if p.Page != "" {
			term.Paragraph(out, "  ", "See "+p.Page)
		}
	}
	term.Notes(out, r.Notes)
}

func (r report) writeNodes(out io.Writer) {
	var rows [][]string
	var allowed, refused int64
	for _, n := range r.Nodes {
		if n.figures == nil {
			rows = append(rows, []string{n.name, n.Role, "?", "?", "?", "?", "?", "?"})
			continue
		}
		lag, memory := "-", describe.Size(n.MemoryBytes)
		if n.LagBytes != nil {
			lag = describe.Size(*n.LagBytes)
		} else if n.Master != "" {
			lag = "?"
		}
		if n.MaxMemoryBytes > 0 {
			memory += "/" + describe.Size(n.MaxMemoryBytes)
		}
		allowed, refused = allowed+n.AllowedCalls, refused+n.RefusedCalls
		rate := describe.Scaled(n.AllowedCalls+n.RefusedCalls, 1000, "", "k", "M") + "/s"
		rows = append(rows, []string{n.name, n.Role, n.Version, lag, memory, n.Persistence, shortDigest(n.PolicyDigest), rate})
	}
	term.Paragraph(out, "", r.title)
	fmt.Fprintf(out, "Calls per second: %s allowed, %s refused\n\n", describe.Number(allowed), describe.Number(refused))
	term.Table(out, []string{"NODE", "ROLE", "VERSION", ">LAG", ">MEMORY", "DISK", "POLICIES", ">RATE"}, rows)
	fmt.Fprintln(out)
}

func shortDigest(digest string) string { return cmp.Or(digest[:min(8, len(digest))], "none") }
