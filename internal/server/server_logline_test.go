package server

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
)

// TestLogFormat: with log-format json every line of a server's log is JSON.
func TestLogFormat(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.LogFormat, c.LogFile = config.LogJSON, "cell.log" })
	eventually(t, "the start is told", func() bool {
		content, err := os.ReadFile(filepath.Join(s.config().Dir, "cell.log"))
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(content)) {
			if !json.Valid([]byte(line)) {
				t.Fatalf("not JSON: %s", line)
			}
		}
		return strings.Contains(string(content), `"msg":"Ready to accept connections"`)
	})
}
