package upgrade

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	fullNameBytes = 300
	fullKeys      = 12_000 // about as many as fit into fullMemory
	fullMemory    = "6mb"
)

// A handover is a way in which keys get from one release to another.
type handover string

const (
	byAOF      handover = "aof"
	bySnapshot handover = "snapshot"
	byReplica  handover = "replica"
)

func eachHandover(t *testing.T, test func(t *testing.T, by handover, old, current string)) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, by := range []handover{byAOF, bySnapshot, byReplica} {
		t.Run(string(by), func(t *testing.T) { test(t, by, oldrelease.Server(t, oldrelease.Last), harness.Binary(t, false)) })
	}
}

// start runs a binary in a folder, which is the last of its arguments.
func (by handover) start(t *testing.T, binary, dir string, more ...string) *harness.Process {
	port, appendOnly := testenv.FreePort(t), map[bool]string{true: "yes", false: "no"}[by == byAOF]
	arguments := harness.ForLedger(t, "--bind", "127.0.0.1", "--port", fmt.Sprint(port), "--shards", "2", "--strict-load", "yes",
		"--appendonly", appendOnly, "--repl-diskless-sync-delay", "0")
	return harness.LaunchCommand(t, testenv.Command(binary, slices.Concat(arguments, more, []string{"--dir", dir})...), port)
}

// replace stops a server, and returns one of another binary that has its keys. The old one first gets its last calls.
func (by handover) replace(t *testing.T, from *harness.Process, lastCalls func(), binary string, more ...string) *harness.Process {
	if by != byReplica {
		lastCalls()
		from.Stop(os.Interrupt)
		return by.start(t, binary, from.Command.Args[len(from.Command.Args)-1], more...)
	}
	host, port, _ := strings.Cut(from.Address, ":")
	to := by.start(t, binary, t.TempDir(), append(more, "--replicaof", host, port)...)
	harness.AwaitReplica(t, from, to)
	lastCalls()
	harness.AwaitReplica(t, from, to)
	check(t, harness.GoRedis(t, to, nil).Do(t.Context(), "REPLICAOF", "NO", "ONE").Err())
	from.Kill()
	return to
}

// TestUpgradeOfFullServer: under volatile-ttl, the last release has not said which of its keys are long, and some
// of those are in the last hour of their window. A flood after the upgrade evicts none of them, and gets room.
func TestUpgradeOfFullServer(t *testing.T) {
	eachHandover(t, func(t *testing.T, by handover, old, current string) {
		p := by.start(t, old, t.TempDir(), "--maxmemory", "1gb", "--maxmemory-policy", "volatile-ttl")
		l := harness.OpenLedger(t, p, "", fullNameBytes)
		l.AddBudgets(fullKeys / 2)
		l.FloodShort(fullKeys / 2)
		full := fmt.Sprint(harness.InfoNumber(t, harness.GoRedis(t, p, nil), "used_memory"))
		p = by.replace(t, p, func() { l.Open(3); l.Call(500) }, current, "--maxmemory", full)
		l.Use(p.Conn())
		for range 2 {
			l.FloodShort(fullKeys)
			l.Verify()
			l.Call(2000)
			l.Open(3)
		}
		l.Verify()
		if harness.InfoNumber(t, harness.GoRedis(t, p, nil), "evicted_keys") == 0 {
			t.Error("the flood has evicted nothing")
		}
	})
}

// TestGoingBackFromFullServer: the last release gets every key, short or long, and the ledger holds after a second upgrade.
func TestGoingBackFromFullServer(t *testing.T) {
	eachHandover(t, func(t *testing.T, by handover, old, current string) {
		p := by.start(t, current, t.TempDir(), "--maxmemory", fullMemory)
		l, client := harness.OpenLedger(t, p, "", fullNameBytes), harness.GoRedis(t, p, nil)
		l.FloodShort(fullKeys)
		var keys []string
		p = by.replace(t, p, func() {
			l.Fill(10 * fullKeys)
			l.Call(500)
			l.FloodShort(fullKeys / 4)
			check(t, client.ConfigSet(t.Context(), "maxmemory", "1gb").Err()) // no more keys go
			keys = lastingKeys(t, client)
		}, old)
		l.Use(p.Conn())
		if found := harness.GoRedis(t, p, nil).Exists(t.Context(), keys...).Val(); int(found) != len(keys) || found < fullKeys/2 {
			t.Errorf("the last release has %d of %d keys", found, len(keys))
		}
		l.Verify()
		p = by.replace(t, p, func() { l.Call(500) }, current, "--maxmemory", fullMemory)
		l.Use(p.Conn())
		l.FloodShort(fullKeys)
		l.Verify()
	})
}

// lastingKeys returns the keys that do not expire during a test.
func lastingKeys(t *testing.T, client *redis.Client) (lasting []string) {
	keys, err := client.Keys(t.Context(), "*").Result()
	check(t, err)
	for _, key := range keys {
		if ttl := client.TTL(t.Context(), key).Val(); ttl == -1 || ttl > 5*time.Minute {
			lasting = append(lasting, key)
		}
	}
	return lasting
}
