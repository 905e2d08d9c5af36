package consoletest

import (
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestConsoleShowsReservations: support sees what is reserved and the places in use, and can raise those.
func TestConsoleShowsReservations(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withConsolePolicies(t))
	c := dial(t, s)
	c.run("CL.CHARGE acme tokens 400000")
	for _, ticket := range []string{"a", "b", "c", "d", "e", "refused"} {
		c.run("CL.RESERVE " + ticket + " 60000 acme streams 1 acme tokens 2000")
	}
	p := openConsole(t, s)
	p.shows("top", "streams open")
	p.find("acme")
	p.shows("verdict", "refused by the policy “streams”", "The limit of 5 in flight is reached. Calls pass again when a running request ends.")
	p.shows("policies", "410,000 of 1,000,000 used, including 10,000 reserved", "5 of 5 places in use", "Lease of 30 seconds")
	p.fitsWidths()

	p.press("policies", "Raise: streams open")
	if got := p.previewed(); got != "That is 10 in flight.After this change:streams open: 5 of 10 used.10 in flight." {
		t.Errorf("the preview is %q", got)
	}
	p.confirm()
	p.shows("policies", "5 of 10 places in use")
	c.run("CL.SETTLE a 60000 0 acme tokens 500")
	p.find("acme")
	p.shows("policies", "408,500 of 1,000,000 used, including 8,000 reserved", "4 of 10 places in use")
}
