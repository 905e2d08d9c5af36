package deploy_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Paths for chartObject.at.
const (
	podSpec        = "spec template spec "
	firstContainer = podSpec + "containers 0 "
)

// want requires that an object's JSON at each path contains a text.
func (c *chart) want(kind, name string, texts map[string]string) {
	c.t.Helper()
	for path, want := range texts {
		if got := c.find(kind, name).at(path); !strings.Contains(got, want) {
			c.t.Errorf("%s %s has %s at %q, want %s", kind, name, got, path, want)
		}
	}
}

func (c *chart) names(kind string) (names []string) {
	for _, o := range c.objects {
		if o.Kind == kind {
			names = append(names, o.Metadata.Name)
		}
	}
	slices.Sort(names)
	return names
}

func TestChartTakesTheUsualValues(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := renderChart(t, "--values=testdata/platform.yaml", "--set=monitoring.enabled=true,console.host=example.com")
	for _, o := range c.objects {
		c.want(o.Kind, o.Metadata.Name, map[string]string{"metadata labels cost": `"12345678"`, "metadata annotations owner": `"a: \"b\"\n# {{ c }}"`})
	}
	for kind, name := range map[string]string{"StatefulSet": "cellserver", "Deployment": "cellserver-cellgate", "Job": "cellserver-check"} {
		c.want(kind, name, map[string]string{
			"spec template metadata labels":    `"cost":"12345678"`,
			podSpec + "imagePullSecrets":       `[{"name":"own"},{"name":"global"}]`,
			podSpec + "nodeSelector pool":      `"10000000"`,
			podSpec + "priorityClassName":      "high",
			podSpec + "runtimeClassName":       "gvisor",
			podSpec + "securityContext":        `{"fsGroup":0,"runAsNonRoot":true,"runAsUser":1000680000,"seccompProfile"`,
			firstContainer + "securityContext": `{"drop":["ALL"]},"readOnlyRootFilesystem":false`,
			firstContainer + "image":           `"mirror.example.com/team/cellserver:20261230"`,
			firstContainer + "imagePullPolicy": "Always",
		})
	}
	const apart = podSpec + "affinity podAntiAffinity requiredDuringSchedulingIgnoredDuringExecution "
	c.want("StatefulSet", "cellserver", map[string]string{
		"metadata annotations reload":             `"true"`,
		"spec template metadata labels team":      "edge",
		"spec template metadata annotations":      `"prometheus.io/scrape":"false"`,
		apart + "0":                               "rack",
		apart + "1":                               "kubernetes.io/hostname",
		podSpec + "serviceAccountName":            "cellserver",
		podSpec + "topologySpreadConstraints 0":   "rack",
		podSpec + "terminationGracePeriodSeconds": "1000000",
		podSpec + "volumes":                       `"name":"extra"`,
		podSpec + "containers 1":                  `"runAsUser":1000680000`,
		podSpec + "initContainers 0 name":         "init",
		firstContainer + "volumeMounts":           "/extra",
		firstContainer + "env":                    `"value":"300000000"},{"name":"TZ"`,
		firstContainer + "livenessProbe":          `"failureThreshold":9,"httpGet"`,
		firstContainer + "resources":              `{"limits":{"cpu":"500m","memory":"400Mi"},"requests":{"cpu":"500m","memory":"400Mi"}}`,
	})
	c.want("Deployment", "cellserver-cellgate", map[string]string{
		"spec template metadata labels team": "gate",
		podSpec + "volumes 1 secret":         `{"items":[{"key":"root.pem","path":"ca.crt"}],"secretName":"cellserver-tls"}`,
		firstContainer + "env":               `{"name":"LOCAL_CACHE_SIZE_IN_BYTES","value":"10485760"}`,
		firstContainer + "resources limits":  `{"memory":"1Gi"}`,
		// A restart would not bring the policy that /healthcheck may miss.
		firstContainer + "livenessProbe httpGet":   "null",
		firstContainer + "livenessProbe tcpSocket": `{"port":"http"}`,
	})
	// The Job runs before the account exists.
	c.want("Job", "cellserver-check", map[string]string{podSpec + "serviceAccountName": "null", firstContainer + "resources limits cpu": "200m"})
	c.want("ServiceAccount", "cellserver", map[string]string{"metadata annotations role": "limits"})
	c.want("PodDisruptionBudget", "cellserver", map[string]string{"spec unhealthyPodEvictionPolicy": "AlwaysAllow"})
	c.want("Service", "cellserver-standalone", map[string]string{
		"metadata annotations internal": `"true"`, "spec type": "LoadBalancer", "spec ports 0 port": "7000", "spec loadBalancerSourceRanges": "10.0.0.0/8",
	})
	c.want("Service", "cellserver", map[string]string{"spec type": "null", "spec ports 0 port": "6379"})
	c.want("Service", "cellserver-cellgate", map[string]string{"spec type": "NodePort"})
	c.want("NetworkPolicy", "cellserver", map[string]string{"spec ingress 2": `{"ports":[{"port":6380}]}`, "spec ingress 3": "15008", "spec egress": "15012"})

	for _, off := range []string{"networkPolicy=false", "networkPolicy=null", "networkPolicy.enabled=false"} {
		c := renderChart(t, "--set=cellgate.rules=x,podDisruptionBudget.enabled=false,"+off)
		if left := append(c.names("NetworkPolicy"), c.names("PodDisruptionBudget")...); len(left) > 0 {
			t.Errorf("%s leaves %v", off, left)
		}
	}
}

// The default name is not ours on Docker Hub. An image that the user has chosen is pulled as Kubernetes sees fit.
func TestChartNeverPullsItsDefaultImage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for values, want := range map[string]string{
		"single=false":                     "Never",
		"image.tag=latest":                 "Never",
		"image.pullPolicy=":                "Never",
		"image.pullPolicy=IfNotPresent":    "IfNotPresent",
		"image=cellserver:1.0.0":           "null",
		"image.repository=team/cellserver": "null",
		"image.registry=example.com":       "null",
		"global.imageRegistry=example.com": "null",
		"image.digest=sha256:abc":          "null",
	} {
		t.Run(values, func(t *testing.T) {
			c := renderChart(t, "--set=cellgate.rules=x,"+values)
			for kind, name := range map[string]string{"StatefulSet": "cellserver", "Deployment": "cellserver-cellgate", "Job": "cellserver-check"} {
				c.want(kind, name, map[string]string{firstContainer + "imagePullPolicy": want})
			}
		})
	}
}

func TestChartOnOpenShift(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := renderChart(t, "--api-versions=security.openshift.io/v1")
	c.want("StatefulSet", "cellserver", map[string]string{podSpec + "securityContext": `{"runAsNonRoot":true,"seccompProfile"`})
	c.want("NetworkPolicy", "cellserver", map[string]string{"spec egress": "5353"})
}

// The cluster autoscaler gives a pod at most 600 seconds, and one that hangs must not get even those.
func TestChartGracePeriods(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	renderChart(t).want("StatefulSet", "cellserver", map[string]string{
		podSpec:                              `"terminationGracePeriodSeconds":600,`,
		firstContainer + "livenessProbe":     `"terminationGracePeriodSeconds":30,`,
		firstContainer + "lifecycle preStop": `["/bin/sleep","5"]`,
	})
}

// parentChart returns a chart named shop with these entries for its subchart.
func parentChart(t *testing.T, subchart string, entries ...string) string {
	dir, text := t.TempDir(), "apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies:\n"
	if err := os.CopyFS(dir+"/charts/cellserver", os.DirFS(subchart)); err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		text += "  - {name: cellserver, version: '*', " + entry + "}\n"
	}
	harness.WriteText(t, dir+"/Chart.yaml", text)
	return dir
}

func TestChartAsSubchart(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	both := parentChart(t, chartDir, "condition: cellserver.enabled", "alias: rateLimits")
	for values, want := range map[string]string{
		"cellserver.enabled=true,global.team=a,cellserver.cellgate.rules=x": "[shop-cellserver shop-ratelimits]",
		"cellserver.enabled=false":                                "[shop-ratelimits]",
		"cellserver.nameOverride=a,rateLimits.fullnameOverride=b": "[b shop-a]",
	} {
		c := renderRelease(t, "shop", both, "--set="+values)
		if got := fmt.Sprint(c.names("StatefulSet")); got != want {
			t.Errorf("%s: %s, want %s", values, got, want)
		}
		for _, o := range c.objects {
			if names := c.names(o.Kind); o.Metadata.Name == "shop" || len(names) != len(slices.Compact(names)) {
				t.Errorf("%s: the names of the kind %s collide: %v", values, o.Kind, c.names(o.Kind))
			}
		}
		for _, name := range c.names("StatefulSet") {
			c.want("Service", name+"-standalone", map[string]string{"spec selector app.kubernetes.io/instance": name})
			c.want("ConfigMap", name, map[string]string{"data": " " + name + "-2." + name + "-pods.default.svc:6379"})
		}
	}
}

// A subchart of 0.6.0 has the release's name, and must not get new volumes and passwords under another.
func TestSubchartKeepsItsName(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	old, parent := renderRelease(t, "shop", parentChart(t, firstChartDir(t), "")), parentChart(t, chartDir, "")
	upgraded := renderRelease(t, "shop", parent, upgradeFrom(t, old)...)
	wantKept(t, old, upgraded)

	second := renderRelease(t, "shop", parentChart(t, chartDir, "", "alias: second"), upgradeFrom(t, upgraded)...)
	if got := fmt.Sprint(second.names("StatefulSet")); got != "[shop shop-second]" {
		t.Errorf("with a second subchart: %s", got)
	}

	// After helm uninstall, only the Secret and the claims are left. Those have the pods' labels.
	claim := upgraded.find("StatefulSet", "shop")
	claim.Kind, claim.Metadata.Name = "PersistentVolumeClaim", "data-shop-0"
	left := &chart{t, []chartObject{claim, old.find("Secret", "shop")}}
	wantKept(t, old, renderRelease(t, "shop", parent, upgradeFrom(t, left)...))

	const own = "--set=cellserver.existingSecret=own"
	if got := fmt.Sprint(renderRelease(t, "shop", parent, own).names("StatefulSet")); got != "[shop]" {
		t.Errorf("as Argo CD renders it: %s", got)
	}
	if _, err := runHelm(t, "template", "shop", parent, own+",cellserver.enabled=true"); !strings.Contains(fmt.Sprint(err), "fullnameOverride to shop if") {
		t.Errorf("the same with a value that 0.6.0 lacks: %v", err)
	}
}

// With --create-namespace, the lookups find nothing at all. That must not pass for Argo CD.
func TestSubchartInNewNamespace(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	install := append(upgradeFrom(t, &chart{}), "--is-upgrade=false", "--set=cellserver.existingSecret=own")
	parent := parentChart(t, chartDir, "")
	for _, values := range []string{"--set=cellserver.masters=1", "--set=cellserver.enabled=true"} {
		renderRelease(t, "shop", parent, append(install, values)...).find("StatefulSet", "shop-cellserver")
	}
	_, err := runHelm(t, append([]string{"template", "shop", parent, "--set=cellserver.memory=8Gi"}, install...)...)
	if !strings.Contains(fmt.Sprint(err), "needs storage=49Gi") {
		t.Errorf("with too small a volume: %v", err)
	}
}

func TestSubchartsCannotShareAName(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	parent := parentChart(t, chartDir, "alias: a", "alias: b")
	_, err := runHelm(t, "template", "shop", parent, "--set=a.existingSecret=own,b.existingSecret=own")
	if !strings.Contains(fmt.Sprint(err), "would both have the name shop.") {
		t.Errorf("as Argo CD renders them: %v", err)
	}
}

// Helm drops a null in a parent's values, so no switch may need one.
func TestSubchartTurnsDefaultsOff(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	parent := parentChart(t, chartDir, "")
	harness.WriteText(t, parent+"/values.yaml", `cellserver:
  networkPolicy: false
  podSecurityContext: {runAsUser: "", runAsGroup: "", seccompProfile: "", fsGroup: 0}
  securityContext: {capabilities: "", allowPrivilegeEscalation: "", readOnlyRootFilesystem: false}
  cellgate: {rules: x, trustedProxies: ""}
`)
	c := renderRelease(t, "shop", parent)
	for kind, suffix := range map[string]string{"StatefulSet": "", "Deployment": "-cellgate", "Job": "-check"} {
		c.want(kind, "shop-cellserver"+suffix, map[string]string{
			podSpec + "securityContext":        `{"fsGroup":0,"runAsNonRoot":true}`,
			firstContainer + "securityContext": `{"readOnlyRootFilesystem":false}`,
		})
	}
	c.want("Deployment", "shop-cellserver-cellgate", map[string]string{firstContainer + "env": `PROXIES","value":""`})
	if left := c.names("NetworkPolicy"); len(left) > 0 {
		t.Errorf("networkPolicy: false leaves %v", left)
	}
}

func TestChartGuessesNoProxies(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const (
		required, everyone = "Set cellgate.trustedProxies", "trusts every address"
		byAddress          = "check: {descriptors: [{entries: [{key: a, from: Address}]}]}"
		byPath             = "entries: [{key: a, from: path}]"
	)
	for _, row := range []struct{ rules, values, fault string }{
		{byAddress, "", required},
		{"check: {exempt: 10.0.0.1, descriptors: [{" + byPath + "}]}", "", required},
		{"check: {descriptors: [{unless: {address: 10.0.0.1}, " + byPath + "}]}", "", required},
		{"check: {descriptors: [{entries: [{key: a, header: X-User}]}]}", "", required},
		{byAddress, "cellgate.trustedProxies=0.0.0.0/0", everyone},
		{byAddress, `cellgate.trustedProxies=::/0\,10.0.0.1`, everyone},

		{byAddress, "cellgate.trustedProxies=10.244.0.0/20", ""},
		{byAddress, "cellgate.trustedProxies=none", ""},
		{byAddress, "cellgate.env.CELLGATE_TRUSTED_PROXIES=10.0.0.1", ""},
		{"descriptors: [{key: remote_address, rate_limit: {rule: 1/1s}}]", "", ""}, // for Envoy
		{"check: {descriptors: [{" + byPath + "}]}", "", ""},
		{"check: {descriptors: [{entries: [{key: a, header: X-User, default: none}]}]}", "", ""},
		{"check: {descriptors: [{when: {headers: {x-user: '*'}}, entries: [{key: a, header: X-User}]}]}", "", ""},
		{"check: {descriptors: [7, {when: a, entries: b}]}", "", ""}, // which the check Job reports
	} {
		_, err := helmTemplate(t, "--set-literal=cellgate.rules="+row.rules, "--set="+row.values)
		if (err == nil) != (row.fault == "") || !strings.Contains(fmt.Sprint(err), row.fault) {
			t.Errorf("%s with %q: got %v, want %q", row.rules, row.values, err, row.fault)
		}
	}
}
