package deploy_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// wantStandalone requires that a plain client counts on the same keys through every node's standalone
// port, with a transaction over two slots.
func (f *fleet) wantStandalone(user, password string) {
	f.t.Helper()
	ctx, key := f.t.Context(), rand.Text()
	for i, n := range f.nodes {
		client := redis.NewClient(&redis.Options{
			Addr: testenv.Address(n.standalonePort), Username: user, Password: password, TLSConfig: f.tls, ReadTimeout: harness.Patience,
		})
		defer client.Close()
		calls := client.TxPipeline()
		calls.Do(ctx, "CL.THROTTLE", "{a}"+key, 9, 1, 3600)
		second := calls.Do(ctx, "CL.THROTTLE", "{b}"+key, 9, 1, 3600)
		if _, err := calls.Exec(ctx); err != nil || !strings.HasPrefix(fmt.Sprint(second.Val()), fmt.Sprint("[0 10 ", 9-i)) {
			f.t.Fatalf("through node %d: %v, %v", i, second.Val(), err)
		}
	}
}

func TestChartStandaloneService(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for values, port := range map[string]string{
		"masters=1": "6380", "single=true": "6379", "masters=2": "", "standalone.enabled=false": "",
	} {
		c, address := renderChart(t, "--set="+values), clusterService
		c.want("Service", "cellserver", map[string]string{"spec ports": `[{"name":"redis","port":6379}]`})
		if slices.Contains(c.server().Command, "--standalone-port 6380") != (port == "6380") ||
			slices.Contains(c.names("Service"), "cellserver-standalone") != (port != "") {
			t.Errorf("%s: the Services %v, and the command %q", values, c.names("Service"), c.server().Command)
		}
		if port != "" {
			address = "cellserver-standalone.default.svc:6379"
			target := c.find("Service", "cellserver-standalone").at("spec ports 0 targetPort")
			c.want("StatefulSet", "cellserver", map[string]string{firstContainer + "ports": port + `,"name":` + target})
			c.want("NetworkPolicy", "cellserver", map[string]string{"spec ingress 0 ports": port})
		}
		out, err := runHelm(t, append(upgradeFrom(t, &chart{})[:2], "install", "cellserver", chartDir,
			"--dry-run=client", "--disable-openapi-validation", "--set="+values)...)
		if err != nil || submatch(t, `PASSWORD@(.*?),`, string(out)) != address {
			t.Errorf("%s: the notes do not begin with %s: %v\n%s", values, address, err, out)
		}
	}
}

// A second master takes two upgrades, of which the first turns the standalone port off.
func TestChartAddsAMaster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const advice = "first upgrade with only standalone.enabled=false"
	r := renderChart(t).install()
	r.awaitRoles(1, 2)
	r.spend()
	for _, values := range []string{"--set=masters=2", "--set=masters=2,standalone.enabled=false"} {
		if _, err := helmTemplate(t, append(upgradeFrom(t, r.chart), values)...); !strings.Contains(fmt.Sprint(err), advice) {
			t.Errorf("%s: %v", values, err)
		}
	}
	two := renderChart(t, "--set=masters=2")
	two.want("Job", "cellserver-check", map[string]string{podSpec + "enableServiceLinks": "true"})
	if got := two.runJob("CELLSERVER_STANDALONE_SERVICE_HOST=127.0.0.1"); !strings.Contains(got, advice) {
		t.Errorf("without lookups, the Job says %q", got)
	}

	r.apply(renderChart(t, "--set=standalone.enabled=false"))
	r.rollingRestart()
	renderChart(t, append(upgradeFrom(t, r.chart), "--set=masters=2")...)
	r.apply(two)
	r.start(r.pods[3:]...)
	masters, _ := r.awaitRoles(2, 4)
	r.moveSlot(masters[0], masters[1])
	r.wantExact()
}
