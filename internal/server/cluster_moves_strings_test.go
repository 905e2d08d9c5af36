package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// limitsOfEachKind are calls that take one of ten tokens, with %s for the key.
var limitsOfEachKind = []string{
	"CL.THROTTLE %s 9 1 3600", "CL.THROTTLE %s SLIDING 10 1000000000", "CL.THROTTLE %s LOG 10 3600", "CL.ACQUIRE %s 10 3600000 id",
}

// storeLimits makes a key of each kind of limit, and returns their names.
func storeLimits(t *testing.T, c *client, tag string) (keys []string) {
	t.Helper()
	for i, call := range limitsOfEachKind {
		keys = append(keys, fmt.Sprint(tag, "limit", i))
		if got := c.run(fmt.Sprintf(call, keys[i])); !strings.HasPrefix(got, "[0 10 ") {
			t.Fatalf("%s: %s", call, got)
		}
	}
	return keys
}

// storeMixed adds plain strings to that, with each encoding that Redis has for them.
func storeMixed(t *testing.T, c *client, tag string) []string {
	t.Helper()
	keys := storeLimits(t, c, tag)
	for i, words := range [][]string{
		{""}, {"-7"}, {"70000", "EX", "3600"}, {"\x00\xff\r\n", "EX", "60"}, {strings.Repeat("ab", engine.MaxStringBytes/2)},
	} {
		keys = append(keys, fmt.Sprint(tag, "plain", i))
		if got := c.do(append([]string{"SET", keys[len(keys)-1]}, words...)...); got != "OK" {
			t.Fatal(got)
		}
	}
	return keys
}

// answersFor returns the replies to a command for each key.
func answersFor(c *client, command string, keys []string) (replies string) {
	for _, key := range keys {
		replies += c.do(command, key) + " "
	}
	return replies
}

func contentsOf(c *client, keys []string) string {
	return answersFor(c, "GET", keys) + answersFor(c, "PEXPIRETIME", keys)
}

func migrateTo(c *client, address string, keys []string) string {
	host, port, _ := strings.Cut(address, ":")
	return c.do(append([]string{"MIGRATE", host, port, "", "0", "60000", "KEYS"}, keys...)...)
}

func clientAddressOf(s *Server) string { return fmt.Sprint("127.0.0.1:", s.config().Port) }

// TestMigrateStrings moves keys of all kinds to a cellserver, on to a Redis, and back.
func TestMigrateStrings(t *testing.T) {
	parallel(t)
	first, second, other := startServer(t, nil), startServer(t, func(c *Config) { c.Shards = 4 }), realredis.Start(t)
	a, b, redis := dial(t, first), dial(t, second), dialTo(t, "tcp", other.Address)
	keys := storeMixed(t, a, "")
	values, contents := answersFor(a, "GET", keys), contentsOf(a, keys)
	if got := migrateTo(a, clientAddressOf(second), keys); got != "OK" || contentsOf(b, keys) != contents {
		t.Fatalf("to a cellserver: %s, or other contents", got)
	}
	if got := migrateTo(b, other.Address, keys); got != "OK" || contentsOf(redis, keys) != contents {
		t.Fatalf("to Redis: %s, or other contents", got)
	}
	a.expect("DBSIZE", "0")
	b.expect("DBSIZE", "0")
	if got := migrateTo(redis, clientAddressOf(first), keys); got != "OK" || answersFor(a, "GET", keys) != values {
		t.Fatalf("from Redis: %s, or other values", got)
	}
	dialogue{
		{"CL.THROTTLE limit0 9 1 3600", "[0 10 8 *]"},
		{"CL.THROTTLE limit1 SLIDING 10 1000000000", "[0 10 8 *]"},
		{"CL.THROTTLE limit2 LOG 10 3600", "[0 10 8 *]"},
		{"CL.RELEASE limit3 id", "1"},
		{"INCR plain1", "-6"}, {"TTL plain1", "-1"}, {"PERSIST plain2", "1"},
	}.run(t, a)

	redis.do("SET", "long", strings.Repeat("a", engine.MaxStringBytes+1))
	redis.do("RPUSH", "list", "a")
	for key, want := range map[string]string{"long": "exceeds maximum allowed size", "list": "is not a string"} {
		got := migrateTo(redis, clientAddressOf(first), []string{key})
		if !strings.Contains(got, want) || redis.do("EXISTS", key) != "1" || a.do("EXISTS", key) != "0" {
			t.Errorf("%s: %s", key, got)
		}
	}
}

// TestStringsMoveWithTheirSlot: by a job, in several cargoes, and back by MIGRATE. {bar} has slot 5061.
func TestStringsMoveWithTheirSlot(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 2, 0, func(c *Config) { c.Shards = 2 })
		a, b, ids := dial(t, nodes[0]), dial(t, nodes[1]), idsOf(nodes)
		keys := storeMixed(t, a, "{bar}")
		for i := range cargoBytes/engine.MaxStringBytes + 2 {
			keys = append(keys, fmt.Sprint("{bar}long", i))
			a.expect(fmt.Sprintf("SETRANGE {bar}long%d %d x", i, engine.MaxStringBytes-1), fmt.Sprint(engine.MaxStringBytes))
		}
		contents := contentsOf(a, keys)
		expectAt := func(owner, other *client) {
			t.Helper()
			eventually(t, "the keys have moved", func() bool { return other.run("DBSIZE") == "0" && owner.run("EXISTS "+keys[0]) == "1" })
			owner.expect("CLUSTER COUNTKEYSINSLOT 5061", fmt.Sprint(len(keys)))
			if contentsOf(owner, keys) != contents {
				t.Fatal("the keys have changed")
			}
		}
		beginJob(t, nodes[0], nodes[1], "5061 5061")
		expectAt(b, a)

		a.expect("CLUSTER SETSLOT 5061 IMPORTING "+ids[1], "OK")
		b.expect("CLUSTER SETSLOT 5061 MIGRATING "+ids[0], "OK")
		last := len(keys) - 1
		if got := migrateTo(b, clientAddressOf(nodes[0]), keys[:last]); got != "OK" {
			t.Fatal(got)
		}
		b.expect("CLUSTER GETKEYSINSLOT 5061 10", fmt.Sprintf("[%q]", keys[last]))
		a.expect("CLUSTER SETSLOT 5061 NODE "+ids[0], "-ERR Can't assign hashslot 5061 to a different node while I still hold keys for this hash slot.")
		if got := migrateTo(b, clientAddressOf(nodes[0]), keys[last:]); got != "OK" {
			t.Fatal(got)
		}
		a.expect("CLUSTER SETSLOT 5061 NODE "+ids[0], "OK")
		expectAt(a, b)
	})
}

// TestLimitsOnlyTarget takes limits of every kind. A plain string ends the job, and its slot stays whole.
func TestLimitsOnlyTarget(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		started := 0
		nodes := startCluster(t, 2, 0, func(c *Config) { started++; c.LimitsOnly = started == 2 })
		a, b := dial(t, nodes[0]), dial(t, nodes[1])
		limits, mixed := storeLimits(t, a, "{baz}"), storeMixed(t, a, "{bar}") // slots 4813 and 5061
		moved, kept := contentsOf(a, limits), contentsOf(a, mixed)
		beginJob(t, nodes[0], nodes[1], "4813 4813")
		beginJob(t, nodes[0], nodes[1], "5061 5061")
		const failed = `*"state" "failed" "last_error" "the target cannot keep the strings: it has limits-only, and key *{bar}plain*`
		eventually(t, "the job fails", func() bool { return fits(failed, b.run("CLUSTER MIGRATION STATUS ALL")) })
		expectOwnKeys(t, nodes)
		eventually(t, "each node serves its slot", func() bool { return contentsOf(b, limits) == moved && contentsOf(a, mixed) == kept })
	})
}
