package testenv

import (
	"os"
	"path/filepath"
	"testing"
)

// LogFile returns a path for a server's logfile, which is shown only if the test fails.
func LogFile(t testing.TB) string {
	path := filepath.Join(t.TempDir(), "server.log")
	t.Cleanup(func() {
		if log, _ := os.ReadFile(path); t.Failed() && len(log) > 0 {
			t.Logf("the server's log:\n%s", log)
		}
	})
	return path
}
