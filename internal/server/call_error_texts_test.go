package server

import (
	"strings"
	"testing"
)

func TestOnlyThrottleHasCellErrors(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.Shards = 3 })
	c := dial(t, s)
	mistakes := []string{"", "k", "k x a", "k x 1 1", "k x 1 1 1", "k 1 0 1", "k 1 0 1 1", "k LOG 1 0", "k PERMITS x",
		"k 1 0 1 1 1", "k 1 1 1 1 x", "a 1 1 1 1 b 1 1 1 1 c 1 0 1 1", "a 1 1 1 1 b 1 1 1 1 c 1 x 1 1"}
	for _, cmd := range s.commands.all {
		if !strings.HasPrefix(cmd.Name, "cl.") {
			continue
		}
		for _, mistake := range mistakes {
			words := strings.Fields(cmd.Name + " " + mistake)
			for _, reply := range []string{
				c.do(words...),
				c.do("MULTI") + c.do(words...) + c.do("EXEC"),
				c.do(append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, words...)...),
			} {
				if strings.Contains(reply, "Cell error: Store error: ") != (cmd.Name == "cl.throttle") {
					t.Errorf("%s: %s", words, reply)
				}
			}
		}
	}
}
