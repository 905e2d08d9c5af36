package metrics

import (
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/internal/testutil/gendoc"
)

func TestGeneratedDocs(t *testing.T) {
	table := gendoc.Metrics(t, New(settings.Metrics{}).registry)
	gendoc.WantCurrent(t, "../../../../docs/reference/metrics.md", "cellgate", table)
}

func TestManualHasEveryReason(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/operate/troubleshooting.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, reason := range reasonLabels {
		if !strings.Contains(string(page), "\n| `"+reason+"` |") {
			t.Errorf("the page has no row for %s", reason)
		}
	}
}
