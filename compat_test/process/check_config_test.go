package process_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestCheckConfig: what stops a start is a fault, or is named as not checked. The latter exits with 0,
// because the chart checks a configuration before its Secrets exist.
func TestCheckConfig(t *testing.T) {
	t.Parallel()
	dir, files := t.TempDir(), harness.MakeCertificates(t)
	if err := os.Mkdir(filepath.Join(dir, "passwords"), 0o700); err != nil {
		t.Fatal(err)
	}
	harness.WriteText(t, filepath.Join(dir, "passwords", "app"), "word\n")
	harness.WriteText(t, filepath.Join(dir, "broken"), "nonsense\n")
	port := fmt.Sprint(testenv.FreePort(t))
	arguments := func(options string) []string {
		return append([]string{"--dir", dir, "--port", port}, strings.Fields(options)...)
	}
	check := func(options string) (int, string) {
		code, stdout, stderr := harness.ExitCode(t, append([]string{"check", "--config"}, arguments(options)...)...)
		return code, stdout + stderr
	}
	const valid = "the configuration is valid\n"
	tls := fmt.Sprintf("--port 0 --tls-port %s --tls-cert-file %s --tls-key-file %s --tls-auth-clients no ", port, files.Certificate, files.Key)

	if code, out := check(tls + "--password-dir passwords --user app on --logfile log --appendonly yes"); code != 0 || !strings.HasSuffix(out, valid) {
		t.Errorf("exit code %d: %s", code, out)
	}
	if entries, err := os.ReadDir(dir); len(entries) != 2 {
		t.Errorf("the check leaves %v, %v", entries, err)
	}
	harness.WriteText(t, filepath.Join(dir, "policies"), "login tries 5/1m ban 1h\nlogin:pro tries 9/1m\n")
	if code, out := check("--policy-file policies"); code != 0 || !strings.Contains(out, "policies:2: the plan pro has no ban") {
		t.Errorf("a policy file with a warning: exit code %d: %s", code, out)
	}
	for _, row := range []struct {
		options string
		code    int
		text    string
	}{
		{"--port 0", 1, "nowhere"},
		{"--port 0 --tls-port " + port, 1, "needs tls-cert-file"},
		{"--metrics-port " + port, 1, "are both"},
		{tls + "--port " + port, 1, "are both"},
		{tls + "--tls-auth-clients optional", 1, "needs tls-ca-cert-file"},
		{tls + "--tls-key-file broken", 1, "tls-key-file"},
		{"--policy-file broken --password-dir missing", 1, "broken:1"},
		{"--aclfile broken", 1, "ACL errors"},
		{"--aclfile missing --user app on", 1, "user lines"},
		{"--password-dir passwords", 1, "not named after a user"},
		{"--policy-file missing", 0, "not checked: cannot read the policy file"},
		{"--aclfile missing", 0, "not checked: aclfile"},
		{"--password-dir missing", 0, "not checked: password-dir"},
		{tls + "--tls-cert-file missing", 0, "not checked: tls-cert-file"},
		{tls + "--tls-auth-clients yes --tls-ca-cert-file missing", 0, "missing"},
		{tls + "--tls-auth-clients yes --tls-ca-cert-dir missing", 0, "missing"},
		{"--tls-replication yes --tls-client-cert-file missing --tls-client-key-file missing", 0, "not checked: tls-client"},
	} {
		if code, out := check(row.options); code != row.code || !strings.Contains(out, row.text) || strings.Contains(out, valid) {
			t.Errorf("%s: want exit code %d and %q, got %d: %s", row.options, row.code, row.text, code, out)
		}
		if code, _, _ := harness.ExitCode(t, arguments(row.options)...); code != 1 {
			t.Errorf("%s: a start exits with %d", row.options, code)
		}
	}
}
