package upgrade

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// checkResets requires that only the ticket from after the reset refunds anything.
func (c *client) checkResets() {
	c.t.Helper()
	containsAll(c.t, c.policyKeys(), []string{`"cl:{acme}:tokens::r/time"`})
	c.script("CL.SETTLE before0 86400000 0 acme tokens 0", "CL.SETTLE before299 86400000 0 acme tokens 0")
	c.wantCheck("acme", "tokens 0", "allowed, 850 of 1000/month")
	c.script("CL.SETTLE after 86400000 0 acme tokens 20")
	c.wantCheck("acme", "tokens 0", "allowed, 880 of 1000/month")
}

func TestStoredResets(t *testing.T) {
	t.Parallel()
	eachRelease(t, "resets", func(t *testing.T, release string) {
		for _, args := range []string{"--appendonly no", "--appendonly yes", "--limits-only yes"} {
			dir, want := fixture(t, release, "resets")
			c := start(t, dir, testenv.FreePort(t), strings.Fields(policyArgs+" --shards 3 "+args)...)
			compare(t, c.policyKeys(), want)
			c.checkResets()
		}
	})
}
