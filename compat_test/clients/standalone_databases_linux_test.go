package clients_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/oldrelease"
	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
)

// releaseWithOneDatabase is 0.7.0, the last whose clusters have only database 0.
const releaseWithOneDatabase = "5b619c79"

// wantIn sends a command to a node's standalone port. Its reply or error must contain want.
func (n *portNode) wantIn(t *testing.T, db int, want string, words ...any) {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: testenv.Address(n.standalonePort), DB: db, ReadTimeout: harness.Patience})
	defer client.Close()
	if got := fmt.Sprint(client.Do(t.Context(), words...).Result()); !strings.Contains(got, want) {
		t.Fatalf("%v in database %d: got %s, want %s", words, db, got, want)
	}
}

func TestDatabasesAndOldNodes(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	old := oldrelease.Server(t, releaseWithOneDatabase)
	c := startPortCluster(t, "", "", old)
	relay, last := c.nodes[1], c.nodes[2]
	refusal := last.Address + " has an older release"
	relay.wantIn(t, 0, "OK", "SET", "k", "zero")
	relay.wantIn(t, 1, refusal, "PING")
	relay.wantIn(t, 0, refusal, "MOVE", "k", 1)
	relay.wantIn(t, 0, refusal, "COPY", "k", "k", "DB", 1)
	relay.wantIn(t, 0, refusal, "SWAPDB", 0, 1)
	c.master(t).Logs(refusal)
	c.handOver(t, relay)
	relay.wantIn(t, 1, refusal, "PING")

	last.oldProgram = ""
	c.restart(t, last)
	relay.wantIn(t, 1, "OK", "SET", "k", "one")
	last.Await(t, "db1:keys=1", "INFO", "keyspace")

	// A node that goes back too early does not start, and the others go on limiting.
	last.Stop(syscall.SIGTERM)
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	arguments := append(c.arguments, "--dir", last.folder, "--port", fmt.Sprint(last.Port))
	if out, err := testenv.CommandContext(ctx, old, arguments...).CombinedOutput(); err == nil || !strings.Contains(string(out), "more than 1 databases") {
		t.Fatalf("%v: %s", err, out)
	}
	relay.wantIn(t, 1, "one", "GET", "k")
	c.start(last)
	c.awaitReady(t)

	// These are the changelog's steps for going back.
	relay.wantIn(t, 1, "OK", "FLUSHDB")
	for _, n := range c.nodes {
		harness.WaitFor(t, "the node can rewrite its AOF", func() bool {
			return !strings.Contains(n.Do(t, "INFO", "keyspace"), "db1:") && n.Client.BgRewriteAOF(t.Context()).Err() == nil
		})
		n.Await(t, "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0", "INFO", "persistence")
	}
	for _, n := range c.nodes {
		n.oldProgram = old
		c.restart(t, n)
	}
	c.master(t).Await(t, "zero", "GET", "k")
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
