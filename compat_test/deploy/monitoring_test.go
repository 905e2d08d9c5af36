package deploy_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A prometheus is a real one, which scrapes servers twice a second.
type prometheus struct {
	t       testing.TB
	address string
}

// startPrometheus starts one with the alerts of deploy/, or skips the test where there is none.
func startPrometheus(t testing.TB, ports ...int) *prometheus {
	t.Helper()
	program := realredis.Tool(t, "prometheus")
	rules, err := filepath.Abs("../../deploy/prometheus/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	var addresses []string
	for _, port := range ports {
		addresses = append(addresses, fmt.Sprintf("'127.0.0.1:%d'", port))
	}
	dir := t.TempDir()
	configuration := fmt.Sprintf("global: {scrape_interval: 500ms, scrape_timeout: 500ms, evaluation_interval: 500ms}\nrule_files: ['%s']\n"+
		"scrape_configs: [{job_name: cellserver, static_configs: [{targets: [%s]}]}]\n", rules, strings.Join(addresses, ", "))
	if err := os.WriteFile(dir+"/prometheus.yml", []byte(configuration), 0o600); err != nil {
		t.Fatal(err)
	}
	p := &prometheus{t, fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(t))}
	command := testenv.Command(program, "--config.file="+dir+"/prometheus.yml", "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+p.address)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Process.Kill() // fails only if it has already ended
		_ = command.Wait()
	})
	return p
}

// get asks Prometheus's API, and reports whether it has answered.
func (p *prometheus) get(path string, values url.Values, into any) bool {
	p.t.Helper()
	response, err := http.Get("http://" + p.address + "/api/v1/" + path + "?" + values.Encode())
	if err != nil {
		return false // it has not started yet
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(into) == nil
}

// series returns how many series a query has, or why it has none.
func (p *prometheus) series(query string) (n int, fault string) {
	var answer struct {
		Error string
		Data  struct{ Result []any }
	}
	if !p.get("query", url.Values{"query": {query}}, &answer) {
		return 0, "no answer"
	}
	return len(answer.Data.Result), answer.Error
}

// await waits until the condition holds, and reports whether it does.
func await(condition func() bool) bool {
	for deadline := time.Now().Add(harness.Patience); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if condition() {
			return true
		}
	}
	return false
}

// TestDashboard: each query of the Grafana dashboard finds something where there is something to find.
func TestDashboard(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	masterMetrics, replicaMetrics, nodeMetrics := testenv.FreePort(t), testenv.FreePort(t), testenv.FreePort(t)
	master := harness.Start(t, append(harness.ShippedPolicyArguments(t), "--shards", "2", "--maxmemory", "1gb", "--metrics-port", fmt.Sprint(masterMetrics))...)
	for range 3 { // the last call meets a ban
		harness.GoRedis(t, master, nil).Do(t.Context(), "CL.CHECK", "eve", "login", 5)
	}
	host, port, _ := strings.Cut(master.Address, ":")
	harness.Start(t, "--metrics-port", fmt.Sprint(replicaMetrics), "--replicaof", host, port)
	harness.Start(t, "--metrics-port", fmt.Sprint(nodeMetrics), "--cluster-enabled", "yes")
	p := startPrometheus(t, masterMetrics, replicaMetrics, nodeMetrics)
	text, err := os.ReadFile("../../deploy/grafana/cellserver.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	client := harness.GoRedis(t, master, nil)
	queries := 0
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries++
			query, fault := strings.NewReplacer("$instance", ".*", "$__rate_interval", "10s").Replace(target.Expr), ""
			if !await(func() bool {
				harness.Throttle(t, client, "k", 1, 1, 3600)
				n := 0
				n, fault = p.series(query)
				return n > 0
			}) {
				t.Errorf("%s: %s finds nothing. %s", panel.Title, query, fault)
			}
		}
	}
	if queries < 20 {
		t.Errorf("only %d queries", queries)
	}
}

// TestAlerts: each alert fires when it should, and none for a server that is well.
func TestAlerts(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	if out, err := testenv.Command(realredis.Tool(t, "promtool"), "test", "rules", "../../deploy/prometheus/alerts_test.yml").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	port := testenv.FreePort(t)
	harness.Start(t, "--metrics-port", fmt.Sprint(port))
	p := startPrometheus(t, port)
	if !await(func() bool {
		n, _ := p.series("cellserver_ready == 1")
		return n == 1
	}) {
		t.Fatal("the server is not scraped")
	}
	type rule struct{ Name, Health, State, LastError string }
	var answer struct {
		Data struct{ Groups []struct{ Rules []rule } }
	}
	rules := func() []rule { return slices.Concat(answer.Data.Groups[0].Rules, answer.Data.Groups[1].Rules) }
	if !await(func() bool {
		return p.get("rules", nil, &answer) && len(answer.Data.Groups) == 2 && !slices.ContainsFunc(rules(), func(r rule) bool { return r.Health == "unknown" })
	}) {
		t.Fatalf("the alerts are not evaluated: %+v", answer)
	}
	for _, rule := range rules() {
		if rule.Health != "ok" || rule.State != "inactive" {
			t.Errorf("%s is %s, %s %s", rule.Name, rule.Health, rule.State, rule.LastError)
		}
	}
}
