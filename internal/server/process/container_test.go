package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
)

// TestMemoryInContainers: maxmemory has a default where a container's limit is less than the machine's memory, and only there, and never
// in the place of what is configured.
func TestMemoryInContainers(t *testing.T) {
	const limit = 200 << 20
	for _, row := range []struct {
		lines  string
		limit  int64
		bytes  int64
		policy string
	}{
		{"", limit, limit / 100 * 75, "volatile-ttl"},
		{"appendonly yes", limit, limit/100*75 - 16<<20, "volatile-ttl"},
		{"appendonly yes", 64 << 20, 32 << 20, "volatile-ttl"},
		{"", 96 << 20, 64 << 20, "volatile-ttl"},
		{"", 32 << 20, 16 << 20, "volatile-ttl"},
		{"", 0, 0, config.NoEviction},
		{"maxmemory 0", limit, 0, config.NoEviction},
		{"maxmemory 1mb", limit, 1 << 20, config.NoEviction},
		{"maxmemory-policy allkeys-random", limit, limit / 100 * 75, "allkeys-random"},
	} {
		c := config.Default()
		if err := c.Load([]string{"-"}, strings.NewReader(row.lines+"\n")); err != nil {
			t.Fatal(err)
		}
		if DefaultMaxMemory(&c, row.limit); c.MaxMemoryBytes != row.bytes || c.MaxMemoryPolicy != row.policy {
			t.Errorf("%q with a limit of %d: %d, %s", row.lines, row.limit, c.MaxMemoryBytes, c.MaxMemoryPolicy)
		}
	}
}

// TestRewriteInContainer: after CONFIG REWRITE the default of maxmemory still follows the container,
// and what CONFIG SET has set holds, even if it is the default outside containers.
func TestRewriteInContainer(t *testing.T) {
	const before, after = 400 << 20, 200 << 20
	for _, row := range []struct {
		name, value string
		bytes       int64
		policy      string
	}{
		{"timeout", "5", after / 100 * 75, "volatile-ttl"},
		{"maxmemory", "0", 0, "volatile-ttl"},
		{"maxmemory", "10mb", 10 << 20, "volatile-ttl"},
		{"maxmemory-policy", config.NoEviction, after / 100 * 75, config.NoEviction},
	} {
		path := filepath.Join(t.TempDir(), "cellserver.conf")
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		start := func(containerBytes int64) *config.Config {
			c := config.Default()
			if err := c.Load([]string{path}, nil); err != nil {
				t.Fatal(err)
			}
			DefaultMaxMemory(&c, containerBytes)
			return &c
		}
		changed, err := start(before).With([]config.Pair{{Name: row.name, Value: row.value}}, false)
		if err == nil {
			err = WithoutDefaultMaxMemory(changed, true).Rewrite(nil)
		}
		if c := start(after); err != nil || c.MaxMemoryBytes != row.bytes || c.MaxMemoryPolicy != row.policy {
			t.Errorf("%s %s: %d with %s, %v", row.name, row.value, c.MaxMemoryBytes, c.MaxMemoryPolicy, err)
		}
	}
}
