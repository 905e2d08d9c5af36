package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/server/info"
	"github.com/cellserver/cellserver/internal/server/policycmd"
)

// policyMetrics exports what a server with a policy file has. The file bounds the labels: an identity
// never becomes one.
type policyMetrics struct{ policies *policycmd.Service }

var (
	policyInfo = prometheus.NewDesc("cellserver_policy_info",
		"1, with the digest of the policies in use. Nodes with the same policies have the same digest.", []string{"digest"}, nil)
	policyLoadOK = prometheus.NewDesc("cellserver_policy_last_load_ok",
		"0 if older policies are in use, because the policy file is invalid or would remove a policy, a plan or a limit.", nil, nil)
	policyDecisions = prometheus.NewDesc("cellserver_policy_decisions_total",
		"Calls of CL.CHECK, CL.MCHECK and CL.RESERVE, by limit: allowed, refused, shadow (it would have refused) or banned.", []string{"policy", "limit", "result"}, nil)
	policyBlocked = prometheus.NewDesc("cellserver_policy_blocked_total",
		"Calls of CL.CHECK, CL.MCHECK and CL.RESERVE that were refused because a caller is blocked.", nil, nil)
	policyUnknown = prometheus.NewDesc("cellserver_policy_unknown_plans_total",
		"Calls whose plan or override is not in the policy file, so that the policy's own limits applied.", nil, nil)
)

func (p policyMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{policyInfo, policyLoadOK, policyDecisions, policyBlocked, policyUnknown} {
		to <- desc
	}
}

func (p policyMetrics) Collect(to chan<- prometheus.Metric) {
	status := p.policies.Status()
	to <- prometheus.MustNewConstMetric(policyInfo, gauge, 1, status.Digest)
	to <- prometheus.MustNewConstMetric(policyLoadOK, gauge, flag(!status.LoadFailed))
	to <- prometheus.MustNewConstMetric(policyBlocked, counter, float64(status.Blocked))
	to <- prometheus.MustNewConstMetric(policyUnknown, counter, float64(status.Unknown))
	p.policies.EachCount(func(name policy.Name, result string, count uint64) {
		to <- prometheus.MustNewConstMetric(policyDecisions, counter, float64(count), name.Policy, name.Limit, result)
	})
}

// ticketMetrics is exported by every server, since a reservation by rules needs no policy file.
type ticketMetrics struct{ policies *policycmd.Service }

var ticketEvents = prometheus.NewDesc("cellserver_tickets_total",
	"Calls of CL.RESERVE that have opened or renewed a ticket, or came late, after its settlement; and calls of CL.SETTLE that have "+
		"settled an open ticket, charged the whole cost under an unknown one, or were repeated.", []string{"event"}, nil)

func (t ticketMetrics) Describe(to chan<- *prometheus.Desc) { to <- ticketEvents }

func (t ticketMetrics) Collect(to chan<- prometheus.Metric) {
	t.policies.EachTicketCount(func(event string, count uint64) {
		to <- prometheus.MustNewConstMetric(ticketEvents, counter, float64(count), event)
	})
}

// differingNodes is exported by every server, since the difference may be that it lacks the file.
func differingNodes(source *info.Source) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "cellserver_policy_differing_nodes",
		Help: "Servers among the master, the replicas and the cluster's nodes that have used other policies than this one for 30 seconds.",
	}, func() float64 { return float64(source.DifferingNodes()) })
}
