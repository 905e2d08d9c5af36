package consoletest

import (
	"bytes"
	"strings"
	"testing"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/policy/plansync"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// expectSync applies a file as cellserver sync does, and expects a text in its report.
func expectSync(t *testing.T, s *testServer, content []byte, want string) {
	t.Helper()
	var out strings.Builder
	sync := plansync.Sync{Out: &out, Errors: &out, Connect: func() (rueidis.Client, error) {
		return rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{address(s)}, DisableCache: true})
	}}
	if err := sync.Run(bytes.NewReader(content)); err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("the sync reports %v: %s, want %s", err, &out, want)
	}
}

// TestConsoleDownloadsWhatTheSyncReads: the file protects the IDs that need it, and a sync of it changes nothing. The
// list of those near a quota begins with the nearest.
func TestConsoleDownloadsWhatTheSyncReads(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withPlanPolicies(t))
	c := dial(t, s)
	ids := []string{"1042", "007", "+4915112345678", "=1+1", "a;=1+1", "1,000", "NULL", "a\n\xff", " a", `"a"`, `Zoë, "Z"`}
	for _, id := range ids {
		c.do("CL.ASSIGN", id, "PLAN", "pro")
	}
	c.expect("CL.ASSIGN 1042 CYCLE 15@Europe/Berlin", "OK")
	c.expect("CL.ASSIGN 1042 PLAN max EX 86400", "OK")
	c.expect("CL.ASSIGN trial PLAN pro EX 86400", "OK")
	c.do("CL.ASSIGN", strings.Repeat("x", 300), "PLAN", "pro")
	p := openConsole(t, s)
	p.list("", "13 customers.")
	_, content := p.downloadFile()
	for _, line := range []string{"1042,pro,15@Europe/Berlin,max,", `"""007""",pro,,,`, "trial,,,pro,", `"""=1+1""",pro,`} {
		if !strings.Contains(string(content), "\r\n"+line) {
			t.Errorf("the file lacks %s:\n%s", line, content)
		}
	}
	expectSync(t, s, content, "0 changed, 13 unchanged")

	for _, words := range []string{"a tokens 810", "a api 20", "b tokens 1200", "c tokens 990", "007 tokens 45000"} {
		c.run("CL.CHARGE " + words)
	}
	p.list("USED", "4 customers.")
	p.shows("list-rows", "81% of tokens month") // and not the bucket, which is no quota
	if got := p.Eval(`[...document.querySelectorAll("#list-rows button")].map((b) => b.textContent)`); got != "b,c,007,a" {
		t.Errorf("the order is %s", got)
	}
}
