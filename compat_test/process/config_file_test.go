package process_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestConfigFile starts the server with a file, changes what it says and starts it again.
func TestConfigFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "redis.conf")
	content := "# ours\nmaxclients 100\nloadmodule /usr/lib/redis/modules/libredis_cell.so\nactiverehashing yes\nrename-command FLUSHALL \"\"\n"
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	port := testenv.FreePort(t)
	p := harness.StartWithFile(t, path, port)
	ctx := context.Background()
	client := harness.GoRedis(t, p, nil)
	if got, err := client.ConfigGet(ctx, "maxclients").Result(); err != nil || got["maxclients"] != "100" {
		t.Error(got, err)
	}
	if err := client.FlushAll(ctx).Err(); err == nil || !strings.HasPrefix(err.Error(), "ERR unknown command 'flushall'") {
		t.Error(err)
	}
	if err := client.ConfigSet(ctx, "maxclients", "90").Err(); err != nil {
		t.Error(err)
	}
	if err := client.ConfigRewrite(ctx).Err(); err != nil {
		t.Error(err)
	}
	p.Stop(syscall.SIGTERM)
	for _, want := range []string{
		" * loadmodule /usr/lib/redis/modules/libredis_cell.so: redis-cell's commands are built in; the file is not loaded\n",
		" * 1 directive does not concern a rate limiter and has no effect: activerehashing\n",
		" * CONFIG REWRITE executed with success.\n",
	} {
		if !strings.Contains(p.Stdout, want) {
			t.Errorf("no %q in %s", want, p.Stdout)
		}
	}
	again := harness.GoRedis(t, harness.StartWithFile(t, path, port), nil)
	if got, err := again.ConfigGet(ctx, "maxclients").Result(); err != nil || got["maxclients"] != "90" {
		t.Error(got, err)
	}
}

// TestBadConfigFile: the error for a directive that Redis does not know names the file and line.
func TestBadConfigFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "redis.conf")
	if err := os.WriteFile(path, []byte("port 7000\n\nnosuch 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	code, stdout, stderr := harness.ExitCode(t, path)
	want := "*** FATAL CONFIG FILE ERROR (cellserver) ***\nReading the configuration file " + path + ", at line 3\n>>> 'nosuch 1'\nBad directive or wrong number of arguments\n"
	if code != 1 || stdout != "" || stderr != want {
		t.Errorf("exit code %d, %q, %q", code, stdout, stderr)
	}
}
