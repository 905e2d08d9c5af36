package consoletest

import (
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestConsoleWhileAOFFails says whether the change was made, and that it has to be repeated.
func TestConsoleWhileAOFFails(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, func(c *Config) {
		withConsolePolicies(t)(c)
		c.AppendOnly, c.Save = true, nil
	})
	c := dial(t, s)
	c.run("CL.CHARGE acme tokens 5")
	p := openConsole(t, s)
	p.find("acme")
	p.shows("policies", "5 of 1,000,000 used")
	folder := s.config.Path(s.config.AppendDirname)
	eventually(t, "the folder is replaced", func() bool { return os.RemoveAll(folder) == nil && os.WriteFile(folder, nil, 0o600) == nil })
	awaitInfo(t, s, "aof_last_write_status:err")
	p.press("customer", "Erase customer")
	p.confirmFails("Nothing has changed. Do it again when the disk works.")
	p.shows("policies", "5 of 1,000,000 used")
	if err := os.Remove(folder); err != nil {
		t.Fatal(err)
	}
	awaitInfo(t, s, "aof_last_write_status:ok")
	p.press("customer", "Erase customer")
	p.confirm()
	c.expect("DBSIZE", "0")
}

func TestConsoleShowsTheRisk(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withConsolePolicies(t))
	dial(t, s).expect("CONFIG SET appendonly no", "OK")
	p := openConsole(t, s)
	eventually(t, "the server's own checks find the risk", func() bool {
		return strings.Contains(get200(t, s, "/metrics"), "\ncellserver_budgets_at_risk 1\n")
	})
	p.shows("warnings", "A crash would lose plans and budgets", "CONFIG SET appendonly yes")
	p.fitsWidths()
	dial(t, s).expect("CONFIG SET appendonly yes", "OK")
	p.await(`document.getElementById("warnings").textContent === ""`)
}
