package metrics

import (
	"testing"

	"github.com/cellserver/cellserver/internal/server/info"
	"github.com/cellserver/cellserver/internal/testutil/gendoc"
)

func TestGeneratedDocs(t *testing.T) {
	registry := newRegistry(&info.Source{}, nil)
	registry.MustRegister(ticketMetrics{}, policyMetrics{})
	gendoc.WantCurrent(t, "../../../docs/reference/metrics.md", "server", gendoc.Metrics(t, registry))
}
