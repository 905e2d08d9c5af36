package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func isOOM(reply string) bool { return reply == errOOMReply || reply == "-"+errNoRoomToDecide.Error() }

// pipeline sends the command with each step-th number from first to before end in place of #, and
// returns how many got OOM.
func pipeline(t *testing.T, s *Server, command string, first, end, step int) (refused int) {
	t.Helper()
	c := dial(t, s)
	defer c.Close()
	for n := first; n < end; {
		var b strings.Builder
		sent := 0
		for ; n < end && sent < 200; n, sent = n+step, sent+1 {
			b.WriteString(encode(strings.Fields(strings.ReplaceAll(command, "#", fmt.Sprintf("%07d", n)))...))
		}
		for c.send(b.String()); sent > 0; sent-- {
			if reply := c.reply(); isOOM(reply) {
				refused++
			} else if strings.HasPrefix(reply, "-") {
				t.Fatalf("%s: %s", command, reply)
			}
		}
	}
	return refused
}

// fill makes keys until the server refuses one, and returns about how many it has.
func fill(t *testing.T, s *Server, command string) (keys int) {
	t.Helper()
	const atOnce = 1000
	for ; pipeline(t, s, command, keys, keys+atOnce, 1) == 0; keys += atOnce {
		if keys > 2*roomForKeys/20 {
			t.Fatalf("%s: %d keys, and no OOM", command, keys)
		}
	}
	return keys
}

// TestFullStoreReusesRoom: once a twentieth of the keys are deleted or have expired, there is room
// for new ones. The server finds it without a call that needs it.
func TestFullStoreReusesRoom(t *testing.T) {
	testenv.DefaultCases(t, "buckets")
	parallel(t)
	for name, row := range map[string]struct{ policy, add, remove string }{
		"buckets":          {config.NoEviction, "CL.THROTTLE k:# 4 1 86400", "DEL k:#"},
		"counters":         {"volatile-ttl", "INCR k:#", "DEL k:#"},
		"expired counters": {config.NoEviction, "INCR k:#", "EXPIRE k:# 60"},
		"expired":          {config.NoEviction, "CL.THROTTLE k:# 4 1 86400", ""},
		"sliding":          {config.NoEviction, "CL.THROTTLE k:# SLIDING 5 86400", "DEL k:#"},
		"logs":             {config.NoEviction, "CL.THROTTLE k:# LOG 100 86400 50", "DEL k:#"},
		"permits":          {"allkeys-lru", "CL.ACQUIRE k:# 1 86400000 a", "CL.RELEASE k:# a"},
	} {
		testenv.Run(t, name, func(t *testing.T) {
			s := startServer(t, func(c *Config) { c.Shards, c.MaxMemoryPolicy = 3, row.policy })
			c := dial(t, s)
			leaveRoom(t, s, c)
			if row.remove == "" {
				pipeline(t, s, "CL.THROTTLE brief:# 4 1 60", 0, 3000, 1)
			}
			keys := fill(t, s, row.add)
			eventually(t, "the other clients are gone", func() bool { return s.clients() == 1 })
			c.expect(fmt.Sprint("CONFIG SET maxmemory ", s.maxmemory.UsedBytes()-idleConnBytes), "OK")
			c.expect("CL.THROTTLE new 4 1 86400", errOOMReply)
			if row.remove != "" {
				pipeline(t, s, row.remove, 0, keys, 20)
			}
			setTime(s, frozenTime(t).Add(2*time.Minute))
			eventually(t, "the memory is free", func() bool { return s.maxmemory.UsedBytes()+idleConnBytes <= s.config().MaxMemoryBytes })
			for n := keys + 1000; n < keys+1000+keys/200; n++ {
				eventually(t, "there is room", func() bool {
					return c.run(strings.ReplaceAll(row.add, "#", fmt.Sprintf("%07d", n))) != errOOMReply
				})
			}
		})
	}
}

// TestRoomIsReusedBeforeEviction: limits are not evicted while deleted counters have left room.
func TestRoomIsReusedBeforeEviction(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.Shards, c.MaxMemoryPolicy = 1, "volatile-ttl" })
	leaveRoom(t, s, dial(t, s))
	keys := fill(t, s, "INCR k:#")
	pipeline(t, s, "DEL k:#", 0, keys, 5)
	refused := pipeline(t, s, "CL.THROTTLE limit:# 4 1 86400", 0, keys/10, 1)
	if evicted := s.stats.Collect().Engine.Evicted; refused > 0 || evicted > 0 {
		t.Errorf("%d calls were refused, and %d keys evicted", refused, evicted)
	}
}

// TestUnevictableKeysStayWithinMaxMemory: they get no slack because some other key could be evicted.
func TestUnevictableKeysStayWithinMaxMemory(t *testing.T) {
	parallel(t)
	for policy, command := range map[string]string{"volatile-ttl": "INCR {a}#", "allkeys-lru": "CL.ACQUIRE {a}# 1 86400000 a"} {
		s := startServer(t, func(c *Config) { c.Shards, c.MaxMemoryPolicy = 3, policy })
		bound := leaveRoom(t, s, dial(t, s))
		refused := 0
		for n := 0; refused == 0 && n < 2*roomForKeys/20; n += 1000 {
			pipeline(t, s, "CL.THROTTLE {a}limit:# LOG 4 86400", 0, 20, 1)
			refused = pipeline(t, s, command, n, n+1000, 1)
		}
		if used := s.maxmemory.UsedBytes(); refused == 0 || used > bound+roomForKeys/10 {
			t.Errorf("%s: %d calls were refused, %d bytes over maxmemory", policy, refused, used-bound)
		}
	}
}

// TestEvictionSparesPermits: no flood admits a second holder.
func TestEvictionSparesPermits(t *testing.T) {
	parallel(t)
	policies := []string{"volatile-ttl", "allkeys-random", "allkeys-lru", "allkeys-lfu", "volatile-lru", "volatile-lfu", "volatile-random"}
	for i, policy := range policies {
		t.Run(policy, func(t *testing.T) {
			if i >= 2 {
				testenv.SkipUnlessAll(t)
			}
			s := startServer(t, func(c *Config) { c.Shards, c.MaxMemoryPolicy = 2, policy })
			leaveRoom(t, s, dial(t, s))
			pipeline(t, s, "CL.ACQUIRE job:# 1 60000 first", 0, 50, 1)
			if refused := pipeline(t, s, "CL.THROTTLE flood:# LOG 100 86400 50", 0, 20_000, 1); refused > 0 {
				t.Errorf("%d calls were refused", refused)
			}
			c := dial(t, s)
			for n := range 50 {
				c.expect(fmt.Sprintf("CL.ACQUIRE job:%07d 1 60000 second", n), "[1 1 1 60000]")
			}
		})
	}
}
