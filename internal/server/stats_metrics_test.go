package server

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/internal/version"
)

// withMetrics opens the metrics port on loopback.
func withMetrics(t testing.TB) func(*Config) {
	return func(c *Config) { c.MetricsPort, c.MetricsBind = testenv.FreePort(t), []string{"127.0.0.1"} }
}

// get200 asks the metrics port for a page that must be there.
func get200(t testing.TB, s *Server, path string) string {
	t.Helper()
	status, body := getWeb(t, s, path)
	if status != http.StatusOK {
		t.Fatalf("%s: %d %s", path, status, body)
	}
	return body
}

func getWeb(t testing.TB, s *Server, path string) (status int, body string) {
	t.Helper()
	web := http.Client{Transport: &http.Transport{DialContext: dialerOf(t), DisableKeepAlives: true}}
	response, err := web.Get(fmt.Sprintf("http://127.0.0.1:%d%s", s.config().MetricsPort, path))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(text)
}

// TestMetrics: what clients did is on /metrics, in Prometheus's conventions.
func TestMetrics(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) {
		withMetrics(t)(c)
		c.Shards = 2
	})
	c := dial(t, s)
	for range 5 {
		c.run("CL.THROTTLE k 2 1 3600")
	}
	c.run("CL.PROBE k 2 1 3600")
	c.run("CL.MTHROTTLE a 1 1 60 1 b 1 1 60 1")
	c.run("CL.THROTTLE k x 1 1")
	c.run("EVAL return{err='\xffA\x20b'} 0")
	c.run("EVAL return{err='\xfeA\x20b'} 0")
	text := get200(t, s, "/metrics")
	for _, want := range []string{
		`cellserver_decisions_total{outcome="allowed"} 5`,
		`cellserver_decisions_total{outcome="refused"} 2`,
		`cellserver_decisions_total{outcome="probe"} 1`,
		`cellserver_decisions_total{outcome="error"} 1`,
		`cellserver_commands_total{command="cl.throttle"} 6`,
		`cellserver_commands_failed_total{command="cl.throttle"} 1`,
		`cellserver_command_duration_seconds_count{command="cl.throttle"} 6`,
		`cellserver_command_duration_seconds_bucket{command="cl.throttle",le="1"} 6`,
		`cellserver_error_replies_total{error="Cell"} 1`,
		`cellserver_keys{db="0"} 3`,
		`cellserver_connections 1`,
		`cellserver_ready 1`,
		`cellserver_role{role="master"} 1`,
		`cellserver_build_info{version="` + version.Number + `"} 1`,
	} {
		if !strings.Contains(text, "\n"+want+"\n") {
			t.Errorf("no %s", want)
		}
	}
	for _, want := range []string{`cellserver_pass_duration_seconds_count [1-9]`, `cellserver_shard_keys\{shard="1"\} \d`, `go_goroutines \d`} {
		if !regexp.MustCompile("\n" + want).MatchString(text) {
			t.Errorf("no %s", want)
		}
	}
	if strings.Contains(text, "cellserver_cluster") {
		t.Error("the server has no cluster, and tells of it")
	}
	lint(t, text)
	if t.Failed() {
		t.Log(text)
	}
}

// lint checks that metrics follow Prometheus's conventions.
func lint(t testing.TB, text string) {
	t.Helper()
	problems, err := promlint.New(strings.NewReader(text)).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range problems {
		t.Errorf("%s: %s", problem.Metric, problem.Text)
	}
}

// TestForeignCallsAreCounted: each call on a key of another loop's shard is counted once, by its way.
func TestForeignCallsAreCounted(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.Shards = 2 })
	c := dial(t, s)
	const calls = 200
	foreign := uint64(0)
	for i := range calls {
		key := fmt.Sprint("k", i)
		c.run("CL.THROTTLE " + key + " 5 1 1")
		if l := s.shards.OfHash(s.shards.Key(0, []byte(key)).Hash); s.loops[l].connections.Load() == 0 {
			foreign++
		}
	}
	if totals := s.stats.Collect(); totals.Borrowed+totals.Sent != foreign || foreign == 0 || foreign == calls {
		t.Errorf("%d borrowed and %d sent of %d", totals.Borrowed, totals.Sent, foreign)
	}
}

// TestReadiness: /readyz says why a server should get no calls, and /healthz that it lives all the same.
func TestReadiness(t *testing.T) {
	parallel(t)
	s := startServer(t, withMetrics(t))
	if got := get200(t, s, "/readyz"); got != "ready\n" {
		t.Errorf("%q", got)
	}
	c := dial(t, s)
	expect := func(name, reason string, cause, cure func()) {
		t.Helper()
		cause()
		if status, body := getWeb(t, s, "/readyz"); status != http.StatusServiceUnavailable || !strings.Contains(body, reason) {
			t.Errorf("%s: %d %q", name, status, body)
		}
		if got := get200(t, s, "/healthz"); got != "ok\n" {
			t.Errorf("%s: %q", name, got)
		}
		cure()
		get200(t, s, "/readyz")
	}
	run := func(line string) func() {
		return func() {
			if got := c.run(line); got != "OK" {
				t.Errorf("%s: %s", line, got)
			}
		}
	}
	expect("loading", "loading the data: 0 of 0 bytes", func() { s.store.SetLoading(true) }, func() { s.store.SetLoading(false) })
	var repair func()
	c.expect("CONFIG SET stop-writes-on-bgsave-error yes", "OK")
	expect("disk", "MISCONF", func() { repair = failSnapshot(t, s) }, func() { repair() })
	expect("no replicas", "too few replicas", run("CONFIG SET min-replicas-to-write 1"), run("CONFIG SET min-replicas-to-write 0"))
	expect("no master", "no copy of the master's keys", run(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", testenv.FreePort(t))), run("REPLICAOF NO ONE"))
}
