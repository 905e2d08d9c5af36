package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/maxmemory"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const errOOMReply = "-" + string(errOOM)

// TestOutOfMemory: at maxmemory, commands that could take more memory are refused, in Redis's words and by its rules for transactions
// and scripts. All else goes on, and so does everything once there is room.
func TestOutOfMemory(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		c := dial(t, startServer(t, configure))
		const take = "return redis.call('cl.throttle', KEYS[1], 3, 1, 60)"
		c.run("MULTI")
		c.run("CL.THROTTLE k 3 1 60")
		dialogue{{"CONFIG SET maxmemory 1 maxmemory-policy noeviction", "QUEUED"}, {"EXEC", "[[0 4 3 -1 60] OK]"}}.run(t, c)
		for _, step := range []struct {
			words []string
			want  string
		}{
			{[]string{"CL.THROTTLE", "new", "3", "1", "60"}, errOOMReply},
			{[]string{"CL.MTHROTTLE", "k", "3", "1", "60", "1", "new", "3", "1", "60", "1"}, "-ERR OOM *"},
			{[]string{"CL.THROTTLE", "new", "3", "1", "60", "5"}, "[1 4 4 -1 0]"},
			{[]string{"CL.THROTTLE", "k", "3", "1", "60"}, "[0 4 2 -1 *]"},
			{[]string{"EVAL", take, "1", "new"}, errOOMReply + " script: *"},
			{[]string{"EVAL", "#!lua\n" + take, "1", "k"}, "[0 4 1 -1 *]"},
			{[]string{"EVAL", "#!lua flags=allow-oom\n" + take, "1", "new"}, "[0 4 3 -1 60]"},
			{[]string{"MULTI"}, "OK"},
			{[]string{"CL.THROTTLE", "k", "3", "1", "60"}, "QUEUED"},
			{[]string{"CL.THROTTLE", "k", "3", "1", "60"}, "QUEUED"},
			{[]string{"EXEC"}, "[[0 4 0 -1 *] [1 4 0 *]]"},
			{[]string{"DEL", "k"}, "1"},
			{[]string{"CONFIG", "SET", "maxmemory", "100gb"}, "OK"},
			{[]string{"CL.THROTTLE", "k", "3", "1", "60"}, "[0 4 3 -1 60]"},
		} {
			if got := c.do(step.words...); !fits(step.want, got) {
				t.Errorf("%q: got %s, want %s", step.words, got, step.want)
			}
		}
	})
}

// roomForKeys is how many bytes leaveRoom leaves for keys.
const roomForKeys = 2 << 20

// leaveRoom sets maxmemory so that there is room for some keys beside what counts already. It returns maxmemory.
func leaveRoom(t *testing.T, s *Server, c *client) (bound int64) {
	t.Helper()
	eventually(t, "memory is weighed", func() bool { return s.maxmemory.OtherBytes() > 0 })
	bound = s.maxmemory.UsedBytes() + roomForKeys
	c.expect(fmt.Sprint("CONFIG SET maxmemory ", bound), "OK")
	return bound
}

// eachShardCount runs a test with several shards, and at level all with one too.
func eachShardCount(t *testing.T, test func(t *testing.T, shards int)) {
	t.Run("shards=3", func(t *testing.T) { test(t, 3) })
	t.Run("shards=1", func(t *testing.T) {
		testenv.SkipUnlessAll(t)
		test(t, 1)
	})
}

// TestKeysAreEvicted: with a policy that evicts, clients that make keys without end are all answered, the server stays within maxmemory, and
// the keys of another limit stay.
func TestKeysAreEvicted(t *testing.T) {
	parallel(t)
	eachShardCount(t, func(t *testing.T, shards int) {
		s := startServer(t, func(c *Config) { c.Shards, c.MaxMemoryPolicy = shards, "volatile-ttl" })
		c := dial(t, s)
		bound := leaveRoom(t, s, c)
		for n := range 1000 {
			c.run(fmt.Sprintf("CL.THROTTLE long:%d 15 1 86400", n))
		}
		const rounds, calls = 25, 5000
		for i := range rounds {
			var b strings.Builder
			for n := range calls {
				b.WriteString(encode("CL.THROTTLE", fmt.Sprintf("client:%d:%d", i, n), "15", "1", "3600"))
			}
			c.send(b.String())
			for range calls {
				if got := c.reply(); got != "[0 16 15 -1 3600]" {
					t.Fatalf("%d shards: %s", shards, got)
				}
			}
		}
		if used := s.maxmemory.UsedBytes(); used > bound+roomForKeys/5 {
			t.Errorf("%d shards: %d bytes are used", shards, used)
		}
		c = dial(t, s)
		left := 0
		for n := range 1000 {
			if c.run(fmt.Sprintf("EXISTS long:%d", n)) == "1" {
				left++
			}
		}
		if left < 950 {
			t.Errorf("%d shards: only %d of 1000 limits that are full latest are left", shards, left)
		}
		var evicted int
		_, rest, _ := strings.Cut(c.run("INFO stats"), "evicted_keys:")
		if _, err := fmt.Sscan(rest, &evicted); err != nil || evicted < rounds*calls/4 {
			t.Errorf("%d shards: %d evicted, %v", shards, evicted, err)
		}
	})
}

// TestEvictionSparesKeysInUse: under each policy that is not random, a flood of day-long keys frees
// no caller who is being refused, and no key that a client keeps reading.
func TestEvictionSparesKeysInUse(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	policies := []string{"volatile-ttl", "allkeys-lru", "allkeys-lfu", "volatile-lru", "volatile-lfu"}
	for _, policy := range policies {
		t.Run(policy, func(t *testing.T) {
			s := startServer(t, func(c *Config) { c.Shards, c.MaxMemoryPolicy = 2, policy })
			c := dial(t, s)
			leaveRoom(t, s, c)
			repeatCalls(t, c, 0, 70_000, "CL.THROTTLE earlier-flood:# 9 1 86400") // uses count only while memory is full
			// These are in the flood's own group, since nothing after an id counts.
			repeatCalls(t, c, 0, 10, "CL.THROTTLE flood:1TTL# 9 1 80000", "CL.THROTTLE flood:1untouched# 9 1 80000")
			repeatCalls(t, c, 0, 1, "CL.THROTTLE flood:1GET 9 1 80000", "CL.THROTTLE flood:1TOUCH 9 1 80000")
			const rounds, calls = 150, 1000
			allowed := 0
			for i := range rounds {
				repeatCalls(t, c, 0, 10, "GET flood:1GET", "TOUCH flood:1TOUCH", "TTL flood:1TTL#",
					"CLIENT NO-TOUCH ON", "GET flood:1untouched#", "CLIENT NO-TOUCH OFF")
				for caller := range 10 {
					if strings.HasPrefix(c.run(fmt.Sprintf("CL.THROTTLE caller:%d 4 5 3600", caller)), "[0 ") {
						allowed++
					}
				}
				var b strings.Builder
				for n := range calls {
					b.WriteString(encode("CL.THROTTLE", fmt.Sprintf("flood:%02d:%06d", i, n), "9", "1", "86400"))
				}
				c.send(b.String())
				for range calls {
					c.reply()
				}
			}
			if allowed != 50 {
				t.Errorf("%s: %d calls were allowed, want 50", policy, allowed)
			}
			c.expect("EXISTS flood:1GET flood:1TOUCH", "2")
			for _, group := range []string{"TTL", "untouched"} { // chance spares a few
				if left := strings.Count(c.run("KEYS flood:1"+group+"*"), group); left > 7 {
					t.Errorf("%d keys of %s are left", left, group)
				}
			}
		})
	}
}

// TestMaxMemoryBounds: clients that make keys without end do not take the server beyond maxmemory.
func TestMaxMemoryBounds(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.Shards = 2 })
	c := dial(t, s)
	bound := leaveRoom(t, s, c)
	refused := 0
	for i := 0; refused == 0 && i < 100; i++ {
		var b strings.Builder
		for n := range 5000 {
			b.WriteString(encode("CL.THROTTLE", fmt.Sprintf("client:%d:%d", i, n), "15", "1", "3600"))
		}
		c.send(b.String())
		for range 5000 {
			if c.reply() == errOOMReply {
				refused++
			}
		}
	}
	if used := s.maxmemory.UsedBytes(); refused == 0 || used > bound+roomForKeys/5 {
		t.Errorf("%d calls were refused, and %d bytes are used", refused, used)
	}
}

// TestScriptsStayWithinMaxMemory: a script that makes keys without end takes the server at most maxmemory.SlackBytes beyond maxmemory. Its
// keys push out others where the policy allows that; otherwise it gets Redis's error, even if it ignores that.
func TestScriptsStayWithinMaxMemory(t *testing.T) {
	testenv.DefaultCases(t, "noeviction call")
	parallel(t)
	const greedy = "local x = string.rep('x', 1000) for i = 1, tonumber(ARGV[1]) do redis.%s('SET', i .. x, '" + far + "') end return 'done'"
	for _, row := range []struct {
		policy, call, want string
	}{
		{"volatile-ttl", "call", `"done"`},
		{config.NoEviction, "call", errOOMReply + " script: *"},
		{config.NoEviction, "pcall", `"done"`},
	} {
		testenv.Run(t, row.policy+" "+row.call, func(t *testing.T) {
			eachShardCount(t, func(t *testing.T, shards int) {
				s := startServer(t, func(c *Config) { c.Shards, c.MaxMemoryPolicy = shards, row.policy })
				c := dial(t, s)
				bound := leaveRoom(t, s, c) + maxmemory.SlackBytes
				again := row.want
				if row.policy == config.NoEviction {
					again = errOOMReply + "*" // it begins on a full server, and is undone
				}
				for _, want := range []string{row.want, again} {
					if got := c.do("EVAL", "redis.call('DEL', 'k') "+fmt.Sprintf(greedy, row.call), "0", testenv.Size("30000", "60000")); !fits(want, got) {
						t.Errorf("%s, %s, %d shards: %s", row.policy, row.call, shards, got)
					}
					if used := s.maxmemory.EntryBytes(); used < maxmemory.SlackBytes/2 || s.maxmemory.UsedBytes() > bound+roomForKeys/5 {
						t.Errorf("%s, %s, %d shards: keys take %d bytes, and all %d of %d", row.policy, row.call, shards, used, s.maxmemory.UsedBytes(), bound)
					}
					if row.policy != config.NoEviction {
						// Slow machines are still evicting what the script has added beyond the slack.
						eventually(t, "calls are answered", func() bool { return c.run("CL.THROTTLE k 1 1 60") == "[0 2 1 -1 60]" })
					}
				}
			})
		})
	}
}

// TestMaxMemoryIsTold: a maxmemory that is reached at once is in the log, and used_memory is the figure that it is compared with.
func TestMaxMemoryIsTold(t *testing.T) {
	parallel(t)
	s, logged := startLogged(t, func(c *Config) { c.MaxMemoryBytes = 512 })
	c := dial(t, s)
	c.run("CONFIG SET maxmemory 1000")
	for _, want := range []string{"less than 1MB (current value is 512 bytes)", "via CONFIG SET (1000) is smaller than the current memory usage"} {
		if !strings.Contains(logged(), want) {
			t.Errorf("no %q in %s", want, logged())
		}
	}
	eventually(t, "used_memory is that of maxmemory", func() bool {
		var used int64
		_, rest, _ := strings.Cut(c.run("INFO memory"), "used_memory:")
		_, err := fmt.Sscan(rest, &used)
		return err == nil && used > 0 && used == s.maxmemory.UsedBytes()
	})
}
