package clients_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// wantIn sends a command to a node's standalone port. Its reply or error must contain want.
func (n *portNode) wantIn(t *testing.T, db int, want string, words ...any) {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: testenv.Address(n.standalonePort), DB: db, ReadTimeout: harness.Patience})
	defer client.Close()
	if got := fmt.Sprint(client.Do(t.Context(), words...).Result()); !strings.Contains(got, want) {
		t.Fatalf("%v in database %d: got %s, want %s", words, db, got, want)
	}
}

func TestDatabasesFromOneServerToBackup(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	cli, backup := realredis.Tool(t, "redis-cli"), filepath.Join(t.TempDir(), "backup.rdb")
	c, addresses := newPortCluster(t)
	first, relay := c.nodes[0], c.nodes[2]
	c.arguments = []string{absolute(t, "../../deploy/durable.conf"), "--bind", "127.0.0.1", "--shards", "2"}
	single := harness.Launch(t, false, first.standalonePort, append(c.arguments, "--dir", first.folder, "--port", fmt.Sprint(first.standalonePort)))
	call := func(n *portNode, remaining int) {
		t.Helper()
		for _, db := range []int{1, 15} {
			n.wantIn(t, db, fmt.Sprintf("[0 10 %d ", remaining), "CL.THROTTLE", "k", 9, 1, 3600)
		}
	}
	call(first, 9)
	single.Stop(syscall.SIGTERM)

	c.arguments = append(c.arguments, "--cluster-enabled", "yes", "--cluster-nodes", strings.Join(addresses, " "))
	for _, n := range c.nodes {
		c.start(n)
	}
	c.awaitReady(t)
	c.handOver(t, c.nodes[1])
	call(relay, 8)

	if err := testenv.RunIn(".", cli, "-p", fmt.Sprint(c.master(t).Port), "--rdb", backup); err != nil {
		t.Fatal(err)
	}
	relay.wantIn(t, 0, "OK", "FLUSHALL")
	call(relay, 9)
	if code, out, errors := harness.ExitCode(t, "restore", "--url", "redis://"+testenv.Address(relay.standalonePort), backup); code != 0 {
		t.Fatal(out, errors)
	}
	c.handOver(t, first)
	call(relay, 7)
}
