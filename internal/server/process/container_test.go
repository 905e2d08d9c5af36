package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
)

// TestDefaultMaxMemory: maxmemory has a default wherever the memory is known, never in the place of what is configured, and
// neither changes the policy.
func TestDefaultMaxMemory(t *testing.T) {
	const limit = 200 << 20
	usual := config.Default().MaxMemoryPolicy
	for _, row := range []struct {
		lines  string
		limit  int64
		bytes  int64
		policy string
	}{
		{"", limit, limit / 100 * 75, usual},
		{"appendonly yes", limit, limit/100*75 - 16<<20, usual},
		{"appendonly yes", 64 << 20, 32 << 20, usual},
		{"", 96 << 20, 64 << 20, usual},
		{"", 32 << 20, 16 << 20, usual},
		{"", 0, 0, usual},
		{"maxmemory 0", limit, 0, usual},
		{"maxmemory 1mb", limit, 1 << 20, usual},
		{"maxmemory-policy allkeys-random", limit, limit / 100 * 75, "allkeys-random"},
	} {
		c := config.Default()
		if err := c.Load([]string{"-"}, strings.NewReader(row.lines+"\n")); err != nil {
			t.Fatal(err)
		}
		if DefaultMaxMemory(&c, row.limit, false); c.MaxMemoryBytes != row.bytes || c.MaxMemoryPolicy != row.policy {
			t.Errorf("%q with a limit of %d: %d, %s", row.lines, row.limit, c.MaxMemoryBytes, c.MaxMemoryPolicy)
		}
	}
}

// TestRewriteLeavesDefaultsOut: after CONFIG REWRITE the default of maxmemory still follows the memory, and what CONFIG SET has
// set holds. The file names no default, which the last release may not know.
func TestRewriteLeavesDefaultsOut(t *testing.T) {
	const before, after = 400 << 20, 200 << 20
	usual := config.Default().MaxMemoryPolicy
	for _, row := range []struct {
		name, value string
		bytes       int64
		policy      string
	}{
		{"timeout", "5", after / 100 * 75, usual},
		{"maxmemory", "0", 0, usual},
		{"maxmemory", "10mb", 10 << 20, usual},
		{"maxmemory-policy", usual, after / 100 * 75, usual},
		{"maxmemory-policy", config.NoEviction, after / 100 * 75, config.NoEviction},
	} {
		path := filepath.Join(t.TempDir(), "cellserver.conf")
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		start := func(limitBytes int64) *config.Config {
			c := config.Default()
			if err := c.Load([]string{path}, nil); err != nil {
				t.Fatal(err)
			}
			DefaultMaxMemory(&c, limitBytes, false)
			return &c
		}
		changed, err := start(before).With([]config.Pair{{Name: row.name, Value: row.value}}, false)
		if err == nil {
			err = WithoutDefaultMaxMemory(changed).Rewrite(nil)
		}
		if c := start(after); err != nil || c.MaxMemoryBytes != row.bytes || c.MaxMemoryPolicy != row.policy {
			t.Errorf("%s %s: %d with %s, %v", row.name, row.value, c.MaxMemoryBytes, c.MaxMemoryPolicy, err)
		}
		text, err := os.ReadFile(path)
		namesDefault := strings.Contains(string(text), usual) || row.name != "maxmemory" && strings.Contains(string(text), "maxmemory ")
		if err != nil || namesDefault {
			t.Errorf("%s %s: the file has %q, %v", row.name, row.value, text, err)
		}
	}
}
