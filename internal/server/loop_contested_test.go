package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// Clients on all loops send pipelines on the same keys, beside steps over some shards and over all. Each
// token goes to exactly one call, and each reply is in its call's place.
func TestContestedKeysPassExactlyTheirLimits(t *testing.T) {
	const clients, rounds, keys, least = 9, 20, 12, 100
	var policies, pipeline string
	for k := range keys { // a reply tells its key by the limit
		policies += fmt.Sprintf("p%d all %d/36500d window\n", k, least+k)
		for _, line := range []string{"CL.THROTTLE k%d WINDOW %d 3153600000", "CL.CHECK c%d p%[1]d 1"} {
			pipeline += respclient.Encode(strings.Fields(fmt.Sprintf(line, k, least+k))...)
		}
	}
	file := filepath.Join(t.TempDir(), "policies.conf")
	if err := os.WriteFile(file, []byte(policies), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, shards := range []int{2, 3, 8} {
		s := startServer(t, func(c *Config) { c.Shards, c.PolicyFile, c.AppendOnly = shards, file, true })
		var mu sync.Mutex
		var remaining [2 * keys][]int64 // after the calls that have passed
		var calling sync.WaitGroup
		for i := range clients {
			c := dial(t, s)
			calling.Go(func() {
				for round := range rounds {
					c.send(pipeline)
					for call := range remaining {
						reply := c.read().Elements
						if call%2 == 1 {
							reply = reply[3].Elements[0].Elements[5:]
						}
						if limit, _ := reply[1].Integer(); limit != int64(least+call/2) {
							t.Errorf("%d shards: call %d has got %v", shards, call, reply)
						}
						if left, _ := reply[2].Integer(); reply[0].Text == "0" {
							mu.Lock()
							remaining[call] = append(remaining[call], left)
							mu.Unlock()
						}
					}
					c.run([]string{"EXISTS k0 k1 k2", "EXISTS k2 k1", "DBSIZE", "WATCH k3 k4", "UNWATCH", "INFO stats"}[(i+round)%6])
				}
			})
		}
		calling.Wait()
		for call, left := range remaining {
			passed := len(left)
			if slices.Sort(left); passed != least+call/2 || len(slices.Compact(left)) != passed {
				t.Errorf("%d shards: call %d has passed %d times, and left %v", shards, call, passed, left)
			}
		}
	}
}

// A batch decides on the shards that are free before it waits, and other loops go on meanwhile.
func TestLockedShardHoldsUpOnlyItsCalls(t *testing.T) {
	s := startServer(t, func(c *Config) { c.Shards = 3 })
	first, second, keys := dial(t, s), dial(t, s), keysOnShards(s, 0)
	first.run("PING")
	second.run("PING")
	var locked *loop // has neither client, since it needs the lock to sweep
	for _, l := range s.loops {
		if l.connections.Load() == 0 {
			locked = l
		}
	}
	if locked == nil {
		t.Fatal("every loop has a client")
	}
	busy, free := keys[locked.index], keys[(locked.index+1)%3]
	locked.shard.Lock()
	unlock := sync.OnceFunc(locked.shard.Unlock)
	defer unlock()
	first.send(respclient.Encode("INCRBY", busy, "5") + respclient.Encode("INCRBY", free, "7"))
	for second.do("EXISTS", free) != "1" || strings.Contains(second.do("INFO", "stats"), "shard_waits:0") {
	}
	unlock()
	if got := first.reply() + " " + first.reply(); got != "5 7" {
		t.Errorf("the replies are %s", got)
	}
}

func TestShardsBeyondTheCPUsGetKeysButNoClients(t *testing.T) {
	before := process.CPUs
	t.Cleanup(func() { process.CPUs = before })
	process.CPUs = 2
	s := startServer(t, func(c *Config) { c.Shards = 8 })
	for i := range 40 {
		dial(t, s).expect(fmt.Sprintf("SET k%d v", i), "OK")
	}
	if first, second := s.loops[0].connections.Load(), s.loops[1].connections.Load(); first != 20 || second != 20 {
		t.Errorf("the first two loops have %d and %d of 40 connections", first, second)
	}
	dial(t, s).expect("DBSIZE", "40")
}
