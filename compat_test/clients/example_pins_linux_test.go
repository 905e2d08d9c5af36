package clients_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// installedFor returns the folder that ./install has filled with the versions in the file pins. The test
// ends if that folder or the tool is missing.
func installedFor(t *testing.T, name, pins, tool string) string {
	t.Helper()
	realredis.Tool(t, tool)
	installed, err := harness.InstalledClients()
	if err != nil {
		realredis.Missing(t, err)
	}
	folder := filepath.Join(installed, name)
	harness.NeedInstalled(t, folder, pins)
	return folder
}

// wantPinned checks that a page's dependencies are those that were installed from a file.
func wantPinned(t *testing.T, file, dependencies string) {
	t.Helper()
	if !strings.Contains(strings.Join(strings.Fields(harness.ReadText(t, file)), " "), strings.Join(strings.Fields(dependencies), " ")) {
		t.Fatalf("%s lacks the page's dependencies:\n%s", file, dependencies)
	}
}
