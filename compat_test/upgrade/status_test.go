package upgrade

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server/problem"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// statusFaults each give a server problems of these kinds.
var statusFaults = []struct {
	kinds, args string
	cause       func(c *client, dir string)
}{
	{kinds: "disk", cause: func(c *client, dir string) {
		check(c.t, os.MkdirAll(filepath.Join(dir, "dump.rdb", "in the way"), 0o700))
		c.do("BGSAVE")
	}},
	{kinds: "policy_file", args: policyArgs, cause: func(c *client, dir string) {
		check(c.t, os.WriteFile(filepath.Join(dir, "policies.conf"), []byte("api month many\n"), 0o600))
		c.try("CL.POLICY", "LOAD")
	}},
	{kinds: "link_down not_ready unreachable", cause: func(c *client, _ string) {
		c.do("REPLICAOF", "127.0.0.1", strconv.Itoa(testenv.FreePort(c.t)))
	}},
	{kinds: "memory_full", cause: func(c *client, _ string) { c.do("CONFIG", "SET", "maxmemory", "1kb") }},
	{kinds: "clients", args: "--maxclients 30", cause: func(c *client, _ string) {
		port, _ := strconv.Atoi(c.port)
		for range 27 {
			connect(c.t, port)
		}
	}},
	{kinds: "slots", args: "--cluster-enabled yes", cause: func(*client, string) {}},
}

// In a rolling upgrade, the status of each release asks nodes of the other. All four pairs must report the
// same problems, each once, also to a user who sees only summaries of the problems that name clients.
func TestStatusAcrossReleases(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	binaries := []string{oldrelease.Server(t, oldrelease.Last), testenv.Program(t, "cellserver")}
	for _, fault := range statusFaults {
		t.Run(fault.kinds, func(t *testing.T) {
			t.Parallel()
			var first []problem.Problem
			for _, server := range binaries {
				dir := dirWithPolicies(t, monthPolicy)
				c := startBinary(t, server, dir, fault.args)
				c.do("ACL", "SETUSER", "monitor", "on", ">m", "+info", "+cluster|nodes", "+ping")
				fault.cause(c, dir)
				for _, status := range binaries {
					got := awaitProblems(t, status, "redis://monitor:m@127.0.0.1:"+c.port, fault.kinds)
					if first == nil {
						first = got
					}
					if !slices.Equal(got, first) {
						t.Errorf("%s status finds in %s\n%+v, but the last release finds in itself\n%+v", status, server, got, first)
					}
				}
			}
		})
	}
}

var figure = regexp.MustCompile(`\d[\d.]*[BKMG]?`)

// awaitProblems runs status until it reports exactly these kinds. It returns the problems without their
// ports and sizes.
func awaitProblems(t *testing.T, binary, url, kinds string) []problem.Problem {
	t.Helper()
	for deadline := time.Now().Add(timeout); ; {
		out, err := testenv.Command(binary, "status", "--json", "--url", url).Output()
		var report struct{ Problems []problem.Problem }
		check(t, json.Unmarshal([]byte(figure.ReplaceAllString(string(out), "1")), &report))
		var got []string
		for _, p := range report.Problems {
			got = append(got, p.Kind)
		}
		if slices.Sort(got); err != nil && strings.Join(got, " ") == kinds {
			return report.Problems
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s status ends with %v and reports\n%s\nwant a failure and the kinds %q", binary, err, out, kinds)
		}
	}
}
