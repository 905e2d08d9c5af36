package info

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/server/health"
	"github.com/cellserver/cellserver/internal/server/masterlink"
	"github.com/cellserver/cellserver/internal/server/problem"
	"github.com/cellserver/cellserver/internal/server/stats"
)

// healthSection has what cellserver status needs beyond Redis's sections. It has free text, which an
// exporter may not expect, so even INFO everything leaves it out.
var healthSection = infoSection{"Health", true, infoHealth}

// Health is what a server knows of its own problems.
type Health struct {
	NotReady      []string // the reasons of /readyz
	BudgetsAtRisk bool
	Self, Leader  *cluster.Node // nil outside a cluster, or if unknown

	Revision     revision.Revision
	Outages      []string // by the leader
	Impasses     []cluster.Impasse
	DivergedFile string

	health.Report
}

func infoHealth(s *Source, _ *stats.Totals, b *strings.Builder) {
	text := func(name, value string) { line(b, name, problem.Quotable(value)) }
	h := s.Health()
	flagLine(b, "ready", len(h.NotReady) == 0)
	for i, reason := range h.NotReady {
		text(fmt.Sprint("not_ready", i), reason)
	}
	line(b, "problem_kinds", strings.Join(h.Kinds, ","))
	flagLine(b, "whole_problems", true) // a node of 1.1.0 leaves those of problem.Facts to the reader
	problemLines(b, "problem", slices.Concat(h.Problems, h.Public))
	problemLines(b, "group_problem", h.OfGroup) // apart, or a reader of all nodes would show them once for each
	for i, note := range h.Notes {
		text(fmt.Sprint("note", i), note)
	}
	flagLine(b, "calls_name_plans", s.Policies != nil && s.Policies.PlanInCall.Load())
	if err := s.Persistence().AOF.Err; err != nil {
		text("aof_error", err.Error())
	}
	if link := DownLink(s.Replication().Master); link != nil && link.Error != "" {
		text("master_link_error", link.Error)
		line(b, "master_link_cause", link.Cause)
	}
	flagLine(b, "snapshots_enabled", len(s.Config().Save) > 0)
	flagLine(b, "budgets_at_risk", h.BudgetsAtRisk)
	line(b, "top_keys_privacy", s.Config().TopKeysPrivacy)
	if h.Self != nil { // these lead a client of standalone-port to the cluster
		host := cmp.Or(h.Self.Hostname, h.Self.Host)
		line(b, "node_address", net.JoinHostPort(host, strconv.Itoa(h.Self.PortFor(false))))
		line(b, "node_tls_address", net.JoinHostPort(host, strconv.Itoa(h.Self.PortFor(true))))
	}
	if listed := s.Config().ClusterNodes; listed != "" {
		text("listed_nodes", listed)
	}
	if h.Leader != nil {
		line(b, "leader_id", h.Leader.ID)
		for i, outage := range h.Outages {
			text(fmt.Sprint("outage", i), outage)
		}
		for i, impasse := range h.Impasses {
			encoded, _ := json.Marshal(impasse) // it has only strings
			line(b, fmt.Sprint("impasse", i), string(encoded))
		}
	}
	if !h.Revision.IsZero() {
		line(b, "revision", h.Revision.String())
	}
	if h.DivergedFile != "" {
		text("diverged_file", h.DivergedFile)
	}
}

func problemLines(b *strings.Builder, prefix string, problems []problem.Problem) {
	for i, p := range problems {
		encoded, _ := json.Marshal(p) // it has only strings and a flag
		line(b, fmt.Sprint(prefix, i), string(encoded))
	}
}

// DownLink describes the link to a master, or returns nil if there is none or it is up.
func DownLink(master *masterlink.Status) *problem.DownLink {
	if master == nil || master.IsUp {
		return nil
	}
	link := &problem.DownLink{Master: net.JoinHostPort(master.Host, fmt.Sprint(master.Port)), IsCopying: master.IsCopying}
	if master.Failure != nil {
		link.Error, link.Cause = master.Failure.Error(), linkCause(master.Failure)
	}
	return link
}

// linkCause sorts the reasons why a replica cannot follow its master by their remedy.
func linkCause(err error) string {
	switch {
	case errors.Is(err, replication.ErrPassword):
		return problem.LinkPassword
	case errors.Is(err, replication.ErrAnswer):
		return problem.LinkAnswer
	}
	return problem.LinkOther
}
