package problem

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

// Facts are one server's own state. Each is also a field of INFO, so whoever may run INFO may see the
// problems that follow from them. The zero value has no problem.
type Facts struct {
	Disk      Disk
	DownLink  *DownLink // nil on a master, and on a replica that follows its master
	IsLoading bool
	NotReady  []string // the reasons of /readyz
	Memory    Memory

	Clients, MaxClients int64 // the first leaves out replicas
	PolicyFileFails     bool
	HasKeptPolicies     bool // a restart would find the policies in force; INFO shows it only in the problem
	ClockOffsetMillis   int64

	Now, Before Counts // Before is a second or two old
}

// Counts are the counters whose growth shows that a problem goes on.
type Counts struct{ OOMCalls, EvictedKeys, EvictedClients int64 }

// Disk says how the last writes of a server's files ended, and whether there is room for the next.
type Disk struct {
	HasAOF                                bool
	AOFFails, RewriteFails, SnapshotFails bool
	AOFError                              string // "": unknown
	FreeBytes, NeededBytes                int64
}

// A DownLink is that of a replica that does not follow its master.
type DownLink struct {
	Master    string // host:port
	IsCopying bool
	Error     string // of the last try; "": unknown
	Cause     string // of that error, such as LinkPassword
	IsOfRedis bool   // which tells neither
}

// checks are in the order in which their problems are shown. Each returns one whose text follows the node's
// name, or nil.
var checks = []struct {
	find func(*Facts) *Problem
	// summary is the kind in [Summaries] for a check that tells several cases apart. Alerts do not.
	summary string
}{
	{find: (*Facts).checkDisk},
	{find: (*Facts).checkRoom},
	{find: (*Facts).checkLink, summary: "link_down"},
	{find: (*Facts).checkReady, summary: "not_ready"},
	{find: (*Facts).checkMemory},
	{find: (*Facts).checkClients},
	{find: (*Facts).checkEvictedClients},
	{find: (*Facts).checkPolicyFile},
	{find: (*Facts).checkClock},
}

// Judge returns the problems that follow from the facts, at most one of each kind. It leaves out a kind
// that is among the known problems, since those say more. kinds has the keys of [Summaries] for all that
// it has found, known or not.
func (f *Facts) Judge(known []Problem) (found []Problem, kinds []string) {
	for _, check := range checks {
		p := check.find(f)
		if p == nil {
			continue
		}
		kinds = append(kinds, cmp.Or(check.summary, p.Kind))
		if !HasKind(known, p.Kind) && !HasKind(found, p.Kind) {
			found = append(found, *p)
		}
	}
	return found, kinds
}

// FailingFile names what the server cannot write, or returns "".
func (d Disk) FailingFile() string {
	switch {
	case d.AOFFails, d.RewriteFails:
		return "AOF"
	case d.SnapshotFails:
		return "snapshot"
	}
	return ""
}

func (f *Facts) checkDisk() *Problem {
	file := f.Disk.FailingFile()
	if file == "" {
		return nil
	}
	remedy := "Make room on its disk, or let it write to its dir, and it recovers within a minute."
	if !f.Disk.HasAOF || f.Disk.AOFFails {
		remedy += " Do not kill the server, because it cannot save its changes."
	}
	return &Problem{Kind: "disk", Text: WithCause("cannot write its "+file, Quotable(f.Disk.AOFError)), Remedy: remedy,
		Page: "docs/operate/persistence.md#recovering-from-a-full-disk"}
}

func (f *Facts) checkRoom() *Problem {
	if f.Disk.FreeBytes >= f.Disk.NeededBytes || f.Disk.FailingFile() != "" {
		return nil
	}
	const mb = 1 << 20
	return &Problem{Kind: "disk_space", Page: "docs/operate/persistence.md#disk-size", AllowsRestart: true,
		Text:   fmt.Sprintf("has %d MB of room in its dir, and may need %d MB to replace its files.", f.Disk.FreeBytes/mb, (f.Disk.NeededBytes+mb-1)/mb),
		Remedy: "Enlarge its volume, or delete files that are not the server's."}
}

// CorrectLogin is the remedy for a node that other nodes do not let in.
const CorrectLogin = "Correct its masterauth and masteruser, in its file and with CONFIG SET."

func (f *Facts) checkLink() *Problem {
	link := f.DownLink
	if link == nil {
		return nil
	}
	if link.IsCopying {
		return &Problem{Kind: "resync", Text: "is still copying its master's keys.", Remedy: "Wait, and stop no other node meanwhile."}
	}
	reason := Quotable(link.Error)
	p := &Problem{Kind: "link_down", Text: WithCause("does not follow its master "+link.Master, reason),
		Remedy: "Check that the master runs, and that this node can reach it."}
	switch {
	case link.Cause == LinkPassword, isOfLogin(reason):
		p.Kind, p.Remedy = "masterauth", CorrectLogin
	case link.Cause == LinkAnswer, hasCode(reason, "NOMASTERLINK"):
		p.Remedy = "The master answers, but sends no copy. See to its own problem first, and keep this node's files."
	case link.IsOfRedis:
		p.Remedy += " Check its masterauth too."
	}
	return p
}

// hasCode reports whether a reason quotes one of Redis's error codes.
func hasCode(reason, code string) bool {
	return slices.Contains(strings.FieldsFunc(reason, func(r rune) bool { return !unicode.IsLetter(r) }), code)
}

func isOfLogin(reason string) bool { return hasCode(reason, "WRONGPASS") || hasCode(reason, "NOAUTH") }

func (f *Facts) checkReady() *Problem {
	var quoted []string
	for _, reason := range f.NotReady {
		quoted = append(quoted, Quotable(reason))
	}
	switch reasons := strings.Join(quoted, "; "); {
	case f.IsLoading:
		return &Problem{Kind: "loading", Text: "is still loading its data.", Remedy: "Wait until it is done.", Page: "docs/operate/persistence.md#startup"}
	case isOfLogin(reasons):
		return &Problem{Kind: "masterauth", Text: WithCause("is not ready", reasons), Remedy: CorrectLogin}
	case reasons != "":
		return &Problem{Kind: "not_ready", Text: WithCause("is not ready", reasons), Remedy: "If that lasts, read its log.", Page: "docs/operate/troubleshooting.md"}
	}
	return nil
}

// FreeClients is the remedy for a server that has hardly any connections left, or none.
const FreeClients = "Look for a leak with CLIENT LIST, or raise maxclients."

func (f *Facts) checkClients() *Problem {
	if !isNearlyFull(f.Clients, f.MaxClients) {
		return nil
	}
	return &Problem{Kind: "clients", Text: fmt.Sprintf("has %d of at most %d clients.", f.Clients, f.MaxClients), Remedy: FreeClients}
}

// The remedy and the page for a server that closes clients for lack of memory.
const (
	FindSlowClients = "Look for clients that do not read their replies, or give it more memory."
	SlowClientsPage = "docs/operate/memory.md#clients-and-scripts"
)

func (f *Facts) checkEvictedClients() *Problem {
	if f.Now.EvictedClients <= f.Before.EvictedClients {
		return nil
	}
	return &Problem{Kind: "evicted_clients", Text: "is closing clients for lack of memory, so their calls get no decision.",
		Remedy: FindSlowClients, Page: SlowClientsPage}
}

const policyFilePage = "docs/reference/policies.md#changing-the-file"

func (f *Facts) checkPolicyFile() *Problem {
	if !f.PolicyFileFails {
		return nil
	}
	text := "cannot load its policy file. It keeps the old policies, but a restart would fail."
	if f.HasKeptPolicies {
		text = "cannot load its policy file, and keeps the old policies."
	}
	return &Problem{Kind: "policy_file", Text: text, AllowsRestart: f.HasKeptPolicies,
		Remedy: "Find the faulty line with: cellserver check FILE", Page: policyFilePage}
}

// UnsavedPolicies is the problem of a server that cannot write its copy of the policies in force.
func UnsavedPolicies(cause error) Problem {
	return Problem{Kind: "disk", Text: WithCause("cannot save its policies in force", Quotable(cause.Error())),
		Remedy: "Make room on its disk, or let it write to its dir. Until then, a restart may not have these policies.",
		Page:   "docs/reference/policies.md#restarts"}
}

func (f *Facts) checkClock() *Problem {
	offset := max(f.ClockOffsetMillis, -f.ClockOffsetMillis)
	if offset <= maxClockOffsetMillis {
		return nil
	}
	return &Problem{Kind: "clock", Text: "decides by a time that differs from its machine's clock by " + describe.Wait(offset) + ".",
		Remedy: "Find out which of the two is right.", Page: "docs/operate/persistence.md#clock-faults"}
}
