package status

import (
	"encoding/json"
	"fmt"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	shared "github.com/cellserver/cellserver/internal/server/problem"
)

type problem = shared.Problem

// problems returns those of the node's own state. Their texts follow its name.
func (n *node) problems() (found []problem) {
	for _, encoded := range n.info.List("problem") {
		var p problem
		if json.Unmarshal([]byte(encoded), &p) != nil {
			p = problem{Kind: "unreadable", Text: "reports a problem in an unknown form.", Remedy: "Read its INFO health."}
		}
		found = append(found, p)
	}
	if n.info["whole_problems"] == "1" {
		return found
	}
	judged, _ := n.facts().Judge(found)
	return append(found, judged...)
}

// present returns the problems that checks have found, without the nil of the others.
func present(results ...*problem) (found []problem) {
	for _, p := range results {
		if p != nil {
			found = append(found, *p)
		}
	}
	return found
}

func checkProduct(n *node) *problem {
	if n.isCellserver() {
		return nil
	}
	return &problem{Kind: "not_cellserver", Text: "is not a cellserver.",
		Remedy: "Correct the URL, or finish the migration.", Page: "docs/how-to/migrating.md"}
}

func checkView(n *node) *problem {
	switch id := n.self().ID; {
	case n.viewErr != nil:
		return unreadable("does not list its cluster", n.viewErr)
	case n.isMember() && id != n.member.ID:
		p := &problem{Kind: "replaced", Text: "is not the node " + n.member.ID + ", which the cluster expects there.",
			Remedy: "Start it with its old dir, or replace the lost node.", Page: "docs/operate/runbooks.md#a-lost-node"}
		if n.info["listed_nodes"] != "" {
			p.Remedy = "If it has lost its dir, it replaces that node by itself, a few seconds after the cluster has a leader and a master. " +
				"Otherwise start it with its old dir."
		}
		return p
	case n.isFlagged():
		return &problem{Kind: "cut_off", Text: "runs, but the cluster does not hear from it.",
			Remedy: "Check its masterauth, its disk and the network between the nodes."}
	}
	return nil
}

func unreadable(what string, err error) *problem {
	p := &problem{Kind: "unreadable", Text: fmt.Sprintf("%s: %v.", what, err),
		Remedy: "Remove that cause, and ask again.", Page: "docs/operate/troubleshooting.md#error-replies"}
	switch remote.Code(err) {
	case "NOAUTH", "WRONGPASS", "NOPERM":
		p.Remedy, p.Page = "Check the password, and connect as a user that all nodes have, such as support.", "docs/operate/security.md#permissions"
	case remote.TooOld:
		p.Remedy, p.Page = "Ask it with the cellserver of its own release. A rolling upgrade goes one release at a time.", "docs/operate/upgrading.md"
	case "MASTERDOWN":
		p.Remedy, p.Page = "Give --url the ordinary port of a node, which answers without a master.", ""
	}
	return p
}
