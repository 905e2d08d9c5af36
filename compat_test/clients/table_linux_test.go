package clients_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

// The paths of these pages start in docs/.
const (
	clientsPage = "start/redis-clients.md"
	resultsPage = "../compat_test/clients/README.md"
)

// A clientRow is what the manual's table of clients and the table of failovers in README.md say about one client.
type clientRow struct {
	send               string   // the code that sends CL.THROTTLE
	settings           []string // the pieces of code for cluster mode
	standaloneSettings []string // the same for the standalone port
	standalone         string   // what a planned change causes on the standalone port
}

var (
	clientName = regexp.MustCompile(`^\[?([\w.-]+)`)
	scriptName = regexp.MustCompile(`\$?\bscript\b`)
)

// clientTable returns the rows by the first word of the client's name. Of two rows for one client, it
// returns the second, which is Debian's version. In the code, the script's text takes the place of its name.
func clientTable(t *testing.T) map[string]clientRow {
	t.Helper()
	spans := codeSpans(harness.DocSection(t, clientsPage, "Calls and settings"))
	script := slices.IndexFunc(spans, func(code string) bool { return strings.HasPrefix(code, "return ") })
	if script < 0 {
		t.Fatalf("%s does not give the text of the script", clientsPage)
	}
	table := map[string]clientRow{}
	outcomes := tableRows(t, resultsPage, "What a failover does to calls", 14)
	for i, cells := range tableRows(t, clientsPage, "Calls and settings", len(outcomes)) {
		name := clientName.FindStringSubmatch(cells[0])[1]
		if other := clientName.FindStringSubmatch(outcomes[i][0])[1]; other != name {
			t.Fatalf("row %d is %s in %s and %s in %s, want the same order", i+1, name, clientsPage, other, resultsPage)
		}
		table[name] = clientRow{
			send:     scriptName.ReplaceAllLiteralString(codeSpans(cells[1])[0], `"`+spans[script]+`"`),
			settings: codeSpans(cells[2]), standaloneSettings: codeSpans(cells[3]), standalone: outcomes[i][2],
		}
	}
	return table
}
