package status

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/internal/policy/describe"
	shared "github.com/cellserver/cellserver/internal/server/problem"
)

type problem = shared.Problem

// nodeChecks are run on each node that answers. Each returns a problem whose text follows the node's
// name, or nil.
var nodeChecks = []func(*node) *problem{
	checkProduct, checkView, checkDisk, checkLink, checkReady, checkMemory, checkClients, checkEvictedClients, checkPolicyFile, checkClock,
}

// ownProblems returns those that the node has found by itself.
func ownProblems(n *node) (found []*problem) {
	for _, encoded := range n.info.List("problem") {
		p := new(problem)
		if json.Unmarshal([]byte(encoded), p) != nil {
			p = &problem{Kind: "unreadable", Text: "reports a problem in an unknown form.", Remedy: "Read its INFO health."}
		}
		found = append(found, p)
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

func checkDisk(n *node) *problem {
	if n.failingFile() == "" {
		return nil
	}
	remedy := "Make room on its disk, or let it write to its dir, and it recovers within a minute."
	if hasGoodAOF := n.info["aof_enabled"] == "1" && n.info["aof_last_write_status"] == "ok"; !hasGoodAOF {
		remedy += " Do not kill the server, because it cannot save its changes."
	}
	return &problem{Kind: "disk", Text: withCause("cannot write its "+n.failingFile(), n.info["aof_error"]), Remedy: remedy,
		Page: "docs/operate/persistence.md#recovering-from-a-full-disk"}
}

func withCause(text, cause string) string {
	if cause == "" {
		return text + ", and its log says why."
	}
	return text + ": " + strings.TrimSuffix(cause, ".") + "."
}

func checkLink(n *node) *problem {
	if n.info["master_link_status"] != "down" {
		return nil
	}
	if n.info["master_sync_in_progress"] == "1" {
		return &problem{Kind: "resync", Text: "is still copying its master's keys.", Remedy: "Wait, and stop no other node meanwhile."}
	}
	text, cause := n.info["master_link_error"], n.info["master_link_cause"]
	p := &problem{Kind: "link_down", Text: withCause("does not follow its master "+n.info.Master(), text),
		Remedy: "Check that the master runs, and that this node can reach it."}
	switch {
	case cause == shared.LinkPassword, isOfLogin(text):
		p.Kind, p.Remedy = "masterauth", correctLogin
	case cause == shared.LinkAnswer, hasCode(text, "NOMASTERLINK"):
		p.Remedy = "The master answers, but sends no copy. See to its own problem first, and keep this node's files."
	case !n.tellsHealth():
		p.Remedy += " Check its masterauth too."
	}
	return p
}

const correctLogin = "Correct its masterauth and masteruser, in its file and with CONFIG SET."

// hasCode reports whether a reason quotes one of Redis's error codes.
func hasCode(reason, code string) bool {
	return slices.Contains(strings.FieldsFunc(reason, func(r rune) bool { return !unicode.IsLetter(r) }), code)
}

func isOfLogin(reason string) bool { return hasCode(reason, "WRONGPASS") || hasCode(reason, "NOAUTH") }

func checkReady(n *node) *problem {
	reasons := strings.Join(n.info.List("not_ready"), "; ")
	switch {
	case n.info["loading"] == "1":
		return &problem{Kind: "loading", Text: "is still loading its data.", Remedy: "Wait until it is done.", Page: "docs/operate/persistence.md#startup"}
	case isOfLogin(reasons):
		return &problem{Kind: "masterauth", Text: withCause("is not ready", reasons), Remedy: correctLogin}
	case reasons != "":
		return &problem{Kind: "not_ready", Text: withCause("is not ready", reasons), Remedy: "If that lasts, read its log.", Page: "docs/operate/troubleshooting.md"}
	}
	return nil
}

func checkEvictedClients(n *node) *problem {
	if n.growth("evicted_clients") == 0 {
		return nil
	}
	return &problem{Kind: "evicted_clients", Text: "is closing clients for lack of memory, so their calls get no decision.",
		Remedy: "Look for clients that do not read their replies, or give it more memory.", Page: "docs/operate/memory.md#clients-and-scripts"}
}

func checkClients(n *node) *problem {
	open, most := n.info.Int("connected_clients"), n.info.Int("maxclients")
	if most == 0 || float64(open) <= shared.NearlyFull*float64(most) {
		return nil
	}
	return &problem{Kind: "clients", Text: fmt.Sprintf("has %d of at most %d clients.", open, most),
		Remedy: "Look for a leak with CLIENT LIST, or raise maxclients."}
}

func checkPolicyFile(n *node) *problem {
	if n.info["policy_last_load_status"] != "err" {
		return nil
	}
	return &problem{Kind: "policy_file", Text: "cannot load its policy file. It keeps the old policies, but a restart would fail.",
		Remedy: "Find the faulty line with: cellserver check FILE", Page: "docs/reference/policies.md#changing-the-file"}
}

func checkClock(n *node) *problem {
	offset := n.info.Int("clock_offset_ms")
	if offset = max(offset, -offset); offset <= shared.MaxClockOffsetMillis {
		return nil
	}
	return &problem{Kind: "clock", Text: "decides by a time that differs from its machine's clock by " + describe.Wait(offset) + ".",
		Remedy: "Find out which of the two is right.", Page: "docs/operate/persistence.md#clock-faults"}
}
