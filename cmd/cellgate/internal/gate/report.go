package gate

import (
	"slices"
	"strings"
	"sync"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/metrics"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

// Subjects come from requests, so the log gets only so many for a reason, and only their beginning.
const (
	maxSubjects     = 20
	maxSubjectBytes = 100
)

var reports = [...]struct {
	message, attribute string
	subjects           int // how many are logged
}{
	metrics.UnknownDomain:  {"there are no rules for a request's domain", "domain", maxSubjects},
	metrics.MissingHeader:  {"a check lacks a header that the rules need; see --proxy-headers", "header", maxSubjects},
	metrics.UntrustedProxy: {"ignoring the client's address from a peer outside --trusted-proxies, so its clients cannot be told apart; list it, or give none if it is no proxy", "peer", 1},
	metrics.ClientIsProxy:  {"a check's client is on loopback or in --trusted-proxies; if it is a proxy, its clients count as one", "client", 1},
	metrics.BadCost:        {"the proxy has sent no number in " + rules.CostHeader + ", or an age that cannot apply, so /check charges 1 and /charge nothing", "cost", maxSubjects},
	metrics.UnknownPolicy:  {"a rule names a policy that the store lacks, or one on requests in flight", "policy", maxSubjects},
}

// logged has the subjects that are in the log, by reason.
type logged struct {
	mu       sync.Mutex
	subjects [len(reports)][]string
}

// Report counts a request that the rules cannot limit as they are meant to, and logs the first one with
// this reason and subject. The subject is the domain, header, address, cost or policy in question.
func (g *Gate) Report(reason metrics.Reason, subject string) {
	g.config.Metrics.Misconfigured(reason)
	if subject = subject[:min(len(subject), maxSubjectBytes)]; g.logged.add(reason, subject) {
		g.config.Log.Warn(reports[reason].message, "reason", reason.String(), reports[reason].attribute, subject)
	}
}

// add reports whether a subject is new, and there is room for it.
func (l *logged) add(reason metrics.Reason, subject string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	earlier := l.subjects[reason]
	if len(earlier) == reports[reason].subjects || slices.Contains(earlier, subject) {
		return false
	}
	l.subjects[reason] = append(earlier, strings.Clone(subject)) // not all of the request's memory
	return true
}
