package deploy_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const shippedPolicies = "--set-file=policies=../../deploy/policies.conf"

func TestChartWithSeveralMasters(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	r := renderChart(t, "--set=masters=2,replicas=1").install()
	r.awaitRoles(2, 2)
	r.wantExact()
	for _, pod := range r.pods {
		if len(pod.keys()) == 0 {
			t.Errorf("%s has no keys", pod.Address)
		}
	}

	// When a release is removed, no pod waits for the others.
	for _, pod := range r.pods {
		if err := pod.Command.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	for _, pod := range r.pods {
		pod.EndsAfter("SIGTERM")
	}
}

// TestChartSinglePod uses plain clients, and changes the policies.
func TestChartSinglePod(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	r := renderChart(t, shippedPolicies, "--set=single=true").install()
	pod := r.pods[0]
	as := func(user string, words ...any) string {
		client := harness.GoRedis(t, pod.Process, func(o *redis.Options) { o.Username, o.Password = user, chartPassword(user) })
		defer client.Close()
		return fmt.Sprint(client.Do(t.Context(), words...).Result())
	}
	for _, user := range []string{"support", "sync"} {
		if got := as(user, "CL.ASSIGN", "acme", "PLAN", "pro"); got != "OK<nil>" {
			t.Errorf("%s: %s", user, got)
		}
	}
	r.spend()
	r.lose(pod)
	r.start(pod)
	r.wantExact()

	edited := filepath.Join(t.TempDir(), "policies.conf")
	const policies = "\ufeff# \"{{ .Values }}\" 🙂\r\n  new day 5/day\r\nnew:pro day 777/day\r\n"
	harness.WriteText(t, edited, policies)
	upgrade := renderChart(t, "--set-file=policies="+edited, "--set=single=true")
	if got := upgrade.find("ConfigMap", "cellserver").Data["policies.conf"]; got != policies {
		t.Fatalf("the ConfigMap has %q", got)
	}
	if !maps.Equal(podAnnotations(upgrade), podAnnotations(r.chart)) {
		t.Error("new policies restart the pod")
	}
	harness.WriteText(t, filepath.Join(r.configDir, "policies.conf"), policies)
	isHeldBack := func() bool { return strings.Contains(as("support", "INFO", "health"), "would remove the policy api") }
	harness.WaitFor(t, "the removal is held back", isHeldBack)
	r.lose(pod)
	r.start(pod)
	harness.WaitFor(t, "the removal is held back after a restart", isHeldBack)
	if got := as("app", "CL.CHECK", "acme", "api", 0); !strings.Contains(got, "1000/1m") {
		t.Errorf("the restart has lost the plan's limit: %s", got)
	}
	admin := harness.GoRedis(t, pod.Process, func(o *redis.Options) { o.Password = r.password }) // as redis-cli in the pod is
	if err := admin.Do(t.Context(), "CL.POLICY", "LOAD").Err(); err != nil {
		t.Errorf("the manual's way to apply a removal: %v", err)
	}
	harness.WaitFor(t, "the plan has its new limit", func() bool { return strings.Contains(as("app", "CL.CHECK", "acme", "new", 0), "777/day") })

	if maps.Equal(podAnnotations(renderChart(t, shippedPolicies, "--set=single=true,config=loglevel debug")), podAnnotations(r.chart)) {
		t.Error("a new directive does not restart the pod")
	}
}

func podAnnotations(c *chart) map[string]string {
	return c.find("StatefulSet", "cellserver").Spec.Template.Metadata.Annotations
}

// runJob returns the output of the Job's containers that fail.
func (c *chart) runJob(environment ...string) (faults string) {
	pod := c.find("Job", "cellserver-check").Spec.Template.Spec
	dir := c.mount(pod.Volumes[0].ConfigMap.Name)
	for _, container := range pod.Containers {
		var words []string
		for _, word := range container.Command {
			if word == "/cellserver" || word == "/cellgate" {
				word = harness.StaticBinary(c.t, word[1:])
			}
			words = append(words, strings.Replace(word, container.VolumeMounts[0].MountPath+"/", dir+"/", 1))
		}
		command := testenv.Command(words[0], words[1:]...)
		command.Env = environment
		if out, err := command.CombinedOutput(); err != nil {
			faults += fmt.Sprint(err, ": ", string(out))
		}
	}
	return faults
}

// TestChartChecksFiles runs the Job that comes before each change.
func TestChartChecksFiles(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const rules = "--set-file=cellgate.rules=../../deploy/cellgate/policy.yaml"
	for _, row := range []struct {
		values []string
		fault  string
	}{
		{nil, ""},
		{[]string{"--set=" + withTLS, "--set=config=include /extra/users.conf"}, ""},
		{[]string{"--set=masters=2", rules}, ""},
		{[]string{"--set=config=maxmemory lots"}, "maxmemory lots"},
		{[]string{"--set=config=cluster-node-timeout 0"}, "must be at least 1"},
		{[]string{"--set=config=user me on +cl.trottle"}, "cl.trottle"},
		{[]string{"--set=config=user app on"}, "uplicate"},
		{[]string{"--set=config=rename-command FLUSHAL x"}, "rename-command"},
		{[]string{"--set=config=aclfile users.acl"}, "in place of aclfile"},
		{[]string{shippedPolicies, rules}, ""},
		{[]string{"--set=policies=api minute 100/fortnight", rules}, "policies.conf:1"},
		{[]string{shippedPolicies, "--set=cellgate.rules=domian: api"}, "rules.yaml:1"},
	} {
		c := renderChart(t, append(row.values, "--set=cellgate.trustedProxies=10.244.0.0/16")...)
		job := c.find("Job", "cellserver-check")
		if !strings.Contains(job.Metadata.Annotations["helm.sh/hook"], "pre-install,pre-upgrade") {
			t.Errorf("the Job runs at %v", job.Metadata.Annotations)
		}
		faults := c.runJob()
		if (faults == "") != (row.fault == "") || !strings.Contains(faults, row.fault) {
			t.Errorf("%q: the Job says %q, want %q", row.values, faults, row.fault)
		}
	}
}

func TestChartRefusesValues(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for values, want := range map[string]string{
		"replicas=1":            "at least three pods",
		"single=true,masters=2": "cannot have several masters",
		"masters=0":             "masters",
		"polices=x":             "polices",
		"policies=":             "policies",
		"memory=256":            "memory",
		"cellgate.enabled=true": "enabled",
		"enabled=false":         "condition: cellserver.enabled",
		"tls.enabled=true":      "tls.existingSecret",
		"tls.existingSecret=a":  "only with tls.enabled",
		"memory=8Gi":            "needs storage=49Gi",

		"resources.limits.memory=1.5G":                "needs storage=9Gi",
		"masters=2,service.port=7000":                 "service.port is for the Service cellserver-standalone",
		"storage=1599Mi":                              "needs storage=2Gi",
		"storage=1600Mi":                              "<nil>",
		"memory=8Gi,existingSecret=own":               "<nil>", // it may be a release that Argo CD has installed
		"memory=8Gi,checkStorage=false":               "<nil>",
		"masters=2,standalone.enabled=true":           "standalone.enabled=false",
		`podLabels.app\.kubernetes\.io/name=a`:        "podLabels",
		"fullnameOverride=" + strings.Repeat("a", 52): "<nil>",
		"fullnameOverride=" + strings.Repeat("a", 53): "52 characters",
	} {
		if _, err := helmTemplate(t, "--set="+values); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", values, err, want)
		}
	}
}

// A chart cannot read a file outside its directory, so it has a copy.
func TestChartHasTheAlerts(t *testing.T) {
	t.Parallel()
	if deployed(t, "chart/alerts.yml") != deployed(t, "prometheus/alerts.yml") {
		t.Error("copy deploy/prometheus/alerts.yml to deploy/chart")
	}
}
