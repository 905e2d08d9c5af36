package deploy_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/internal/version"
)

// mostExposure is what systemd-analyze may find the unit's exposure to be, in tenths: "OK" ends at 50, and network access alone is 11.
const mostExposure = "15"

// TestSystemdUnit: systemd finds no fault in the unit, and little that a server taken over could do.
func TestSystemdUnit(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	analyze := realredis.Tool(t, "systemd-analyze")
	unit := filepath.Join(t.TempDir(), "cellserver.service")
	installed := strings.ReplaceAll(deployed(t, "cellserver.service"), "/usr/local/bin/cellserver", harness.Binary(t, false))
	if err := os.WriteFile(unit, []byte(installed), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, arguments := range [][]string{
		{"verify", unit},
		{"security", "--offline=yes", "--threshold=" + mostExposure, "--no-pager", unit},
	} {
		if out, err := testenv.Command(analyze, arguments...).CombinedOutput(); err != nil || arguments[0] == "verify" && len(out) > 0 {
			t.Errorf("%s: %v\n%s", arguments[0], err, out)
		}
	}
}

// TestVersionIsTheSame: whoever changes the version is told where else it stands.
func TestVersionIsTheSame(t *testing.T) {
	t.Parallel()
	for name, line := range map[string]string{
		"compose.yaml":          "image: cellserver:" + version.Number + "\n",
		"compose-cluster.yaml":  "image: cellserver:" + version.Number + "\n",
		"compose-cellgate.yaml": "image: cellserver:" + version.Number + "\n",
		"chart/values.yaml":     "The default, cellserver:" + version.Number + ",",
		"chart/Chart.yaml":      "version: " + version.Number + "\nappVersion: " + version.Number + "\n",
		"../CHANGELOG.md":       "\n## " + version.Number + "\n",
	} {
		if !strings.Contains(deployed(t, name), line) {
			t.Errorf("%s has no %q", name, line)
		}
	}
}

// isFine waits until a page answers with 200.
func isFine(t *testing.T, url string) {
	t.Helper()
	for deadline := time.Now().Add(harness.Patience); ; time.Sleep(10 * time.Millisecond) {
		answer, err := http.Get(url)
		if err == nil {
			answer.Body.Close()
			if answer.StatusCode == http.StatusOK {
				return
			}
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v, %v", url, answer, err)
		}
	}
}

// deployed returns a file of deploy/.
func deployed(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../..", "deploy", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
