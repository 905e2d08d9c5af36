package clients_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// installedFor returns the folder that ./install has filled with the versions in the file at pins. The test
// ends if that folder or the tool is missing.
func installedFor(t *testing.T, name, pins, tool string) string {
	t.Helper()
	realredis.Tool(t, tool)
	installed, err := harness.InstalledClients()
	if err != nil {
		realredis.Missing(t, err)
	}
	folder := filepath.Join(installed, name)
	got, err := os.ReadFile(filepath.Join(folder, filepath.Base(pins)+".installed"))
	if err != nil || string(got) != harness.ReadText(t, pins) {
		realredis.Missing(t, "not installed, or other versions: run compat_test/clients/install ", name)
	}
	return folder
}
