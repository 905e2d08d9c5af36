package info

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/resp"
)

// An infoSection writes one section of INFO.
type infoSection struct {
	title string
	extra bool // left out of INFO unless the client asks for it
	write func(s *Source, t *stats.Totals, b *strings.Builder)
}

var infoSections = []infoSection{
	{"Server", false, infoServer},
	{"Clients", false, infoClients},
	{"Memory", false, infoMemory},
	{"Persistence", false, infoPersistence},
	{"Stats", false, infoStats},
	{"Replication", false, infoReplication},
	{"CPU", false, infoCPU},
	{"Modules", false, infoModules},
	{"Commandstats", true, infoCommandStats},
	{"Errorstats", false, infoErrorStats},
	{"Latencystats", true, infoLatencyStats},
	{"Cluster", false, infoCluster},
	{"Policies", false, infoPolicies},
	{"Keyspace", false, infoKeyspace},
}

// wantedIn reports whether the words of INFO [section...] select the section, by its title or as one of a group.
func (i *infoSection) wantedIn(words [][]byte) bool {
	if len(words) == 0 {
		return !i.extra
	}
	return slices.ContainsFunc(words, func(word []byte) bool {
		return argv.Is(word, i.title) || argv.Is(word, "all") || argv.Is(word, "everything") || argv.Is(word, "default") && !i.extra
	})
}

// Info answers INFO [section...].
func (s *Source) Info(args [][]byte, w *resp.Writer) {
	t := s.Stats.Collect()
	var b strings.Builder
	sections := infoSections
	if slices.ContainsFunc(args[1:], func(word []byte) bool { return argv.Is(word, healthSection.title) }) {
		sections = append(slices.Clip(sections), healthSection)
	}
	for _, section := range sections {
		if !section.wantedIn(args[1:]) || section.title == "Policies" && !s.HasPolicies() && s.DifferingNodes() == 0 {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		fmt.Fprintf(&b, "# %s\r\n", section.title)
		section.write(s, t, &b)
	}
	w.Verbatim("txt", b.String())
}

// HasPolicies reports whether the server has a policy file.
func (s *Source) HasPolicies() bool { return s.Policies != nil && s.Policies.HasFile() }

// DifferingNodes returns how many other servers use other policies. It may be above 0 without a file.
func (s *Source) DifferingNodes() int {
	if s.Policies == nil {
		return 0
	}
	return len(s.Policies.Drift.Differing())
}

func infoPolicies(s *Source, _ *stats.Totals, b *strings.Builder) {
	status, lastLoad := s.Policies.Status(), "ok"
	if status.LoadFailed {
		lastLoad = "err"
	}
	fmt.Fprintf(b, "policy_digest:%s\r\npolicies:%d\r\npolicy_last_load_status:%s\r\n", status.Digest, status.Policies, lastLoad)
	fmt.Fprintf(b, "policy_blocked_calls:%d\r\npolicy_unknown_plans:%d\r\n", status.Blocked, status.Unknown)
	fmt.Fprintf(b, "policy_differing_nodes:%d\r\n", s.DifferingNodes())
}
