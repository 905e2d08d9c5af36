package metrics

import (
	"testing"

	"github.com/cellserver/cellserver/internal/gendoc"
	"github.com/cellserver/cellserver/server/internal/info"
)

func TestGeneratedDocs(t *testing.T) {
	registry := newRegistry(&info.Source{}, nil)
	registry.MustRegister(ticketMetrics{}, policyMetrics{})
	gendoc.WantCurrent(t, "../../../docs/reference/metrics.md", "server", gendoc.Metrics(t, registry))
}
