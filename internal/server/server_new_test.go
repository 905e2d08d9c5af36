package server

import (
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestFailedStartFreesPorts: a program can call New again once it has removed the obstacle.
func TestFailedStartFreesPorts(t *testing.T) {
	c := config.Default()
	c.Bind, c.Port, c.Dir = []string{"127.0.0.1"}, testenv.FreePort(t), t.TempDir()
	inCluster(&c)
	withMetrics(t)(&c)
	if err := os.WriteFile(c.Path(c.ClusterConfigFile), []byte("no map\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // the collector would close a forgotten listener
	if _, err := newOn(machineOf(t, "127.0.0.1"), c); err == nil || !strings.Contains(err.Error(), c.ClusterConfigFile) {
		t.Fatal(err)
	}
	for _, port := range []int{c.Port, c.MetricsPort} {
		listener, err := net.Listen("tcp", testenv.Address(port))
		if err != nil {
			t.Fatal(err)
		}
		listener.Close()
	}
}

// TestPIDFileAfterChangeOfDir: the file is removed from where it was written.
func TestPIDFileAfterChangeOfDir(t *testing.T) {
	parallel(t)
	dir, other := t.TempDir(), t.TempDir()
	path := filepath.Join(dir, "pid")
	t.Run("while it runs", func(t *testing.T) {
		s := startServer(t, func(c *Config) { c.Dir, c.PIDFile, c.EnableProtectedConfigs = dir, "pid", "yes" })
		if got := dial(t, s).do("CONFIG", "SET", "dir", other); got != "OK" {
			t.Fatal(got)
		}
		if _, err := os.Stat(path); err != nil {
			t.Error(err)
		}
	})
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("the file is still there: %v", err)
	}
}
