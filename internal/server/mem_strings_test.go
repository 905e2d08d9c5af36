package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/server/maxmemory"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Keys without an expiry outlast any flood under a volatile policy, and once nothing else is left,
// writes are refused. Releasing a permit is not.
func TestVolatilePoliciesSpareKeysWithoutExpiry(t *testing.T) {
	parallel(t)
	value := strings.Repeat("x", 16_000)
	for _, policy := range []string{"volatile-ttl", "volatile-random", "allkeys-lru"} {
		s := startServer(t, func(c *Config) { c.Shards, c.MaxMemoryPolicy = 3, policy })
		c := dial(t, s)
		bound := leaveRoom(t, s, c)
		for n := range 20 {
			c.expect(fmt.Sprintf("SET kept:%d 1", n), "OK")
		}
		for n := range 3 * roomForKeys / 8000 {
			c.expect(fmt.Sprintf("CL.THROTTLE log:%d LOG 1000 3600 1000", n), "[0 1000 0 -1 3600]")
		}
		refused := false
		for n := 0; n < 2*roomForKeys/len(value) && !refused; n++ {
			refused = strings.HasPrefix(c.do("SET", fmt.Sprint("large:", n), value), "-OOM")
		}
		if refused != strings.HasPrefix(policy, "volatile") {
			t.Errorf("%s: writes were refused: %t", policy, refused)
		}
		if refused { // well over the bound, whatever the client's buffers take
			c.expect(fmt.Sprint("CONFIG SET maxmemory ", bound-roomForKeys/2), "OK")
			eventually(t, "writes are refused", func() bool { return strings.Contains(c.do("SET", "one more", value), "OOM") })
		}
		for n := 0; n < 20 && refused; n++ {
			c.expect(fmt.Sprintf("GET kept:%d", n), `"1"`)
		}
		c.expect("CL.RELEASE permits a", "0")
	}
}

func TestScriptOfLongLogsStaysWithinMaxMemory(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	s := startServer(t, func(c *Config) { c.Shards, c.MaxMemoryPolicy = 3, "volatile-ttl" })
	c := dial(t, s)
	bound := leaveRoom(t, s, c) + 2*maxmemory.SlackBytes
	const greedy = "for i = 1, 4000 do redis.call('CL.DEBIT', i, 'LOG', 1, 3600, 2000) end return redis.call('DBSIZE')"
	var keys int64
	if _, err := fmt.Sscan(c.do("EVAL", greedy, "0"), &keys); err != nil || keys*16_000 > bound-s.maxmemory.OtherBytes() {
		t.Errorf("%d keys of 16 kB were there at the script's end, %v", keys, err)
	}
}
