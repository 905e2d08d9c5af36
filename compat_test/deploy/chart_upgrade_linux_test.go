package deploy_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// upgradeFrom returns Helm's arguments for rendering the chart against an API server of the test's,
// which has the objects of an earlier release. It answers what the chart's lookups ask for.
func upgradeFrom(t *testing.T, installed *chart) []string {
	pages := map[string]any{"/version": map[string]string{"major": "1", "minor": "34", "gitVersion": "v1.34.0"}}
	pages["/api"] = map[string]any{"versions": []string{"v1"}}
	var groups []any
	for version, kinds := range map[string][]string{
		"v1": {"ConfigMap", "Pod", "Secret", "Service", "ServiceAccount", "PersistentVolumeClaim"}, "apps/v1": {"StatefulSet", "Deployment"}, "batch/v1": {"Job"},
		"policy/v1": {"PodDisruptionBudget"}, "networking.k8s.io/v1": {"NetworkPolicy"},
	} {
		path := "/api/v1"
		if group, _, named := strings.Cut(version, "/"); named {
			path = "/apis/" + version
			groups = append(groups, map[string]any{"name": group, "versions": []any{map[string]string{"groupVersion": version, "version": "v1"}}})
		}
		var resources []any
		for _, kind := range kinds {
			plural := strings.ToLower(kind) + "s"
			resources = append(resources, map[string]any{"name": plural, "kind": kind, "namespaced": true})
			list, items := path+"/namespaces/default/"+plural, []any{}
			for _, o := range installed.objects {
				if o.Kind == kind {
					item := map[string]any{
						"apiVersion": version, "kind": kind, "data": maps.Clone(o.Data), "spec": o.whole["spec"],
						"metadata": map[string]any{
							"name": o.Metadata.Name, "annotations": o.Metadata.Annotations, "labels": json.RawMessage(o.at("metadata labels")),
						},
					}
					pages[list+"/"+o.Metadata.Name], items = item, append(items, item)
				}
			}
			pages[list] = map[string]any{"apiVersion": version, "kind": kind + "List", "items": items}
		}
		pages[path] = map[string]any{"groupVersion": version, "resources": resources}
	}
	pages["/apis"] = map[string]any{"groups": groups}

	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if pages[r.URL.Path] == nil {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(pages[r.URL.Path]) // Helm reports what it misses
	}))
	t.Cleanup(api.Close)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	harness.WriteText(t, kubeconfig, fmt.Sprintf(`{"current-context": "test", "contexts": [{"name": "test", "context": {"cluster": "test"}}],
		"clusters": [{"name": "test", "cluster": {"server": %q}}]}`, api.URL))
	return []string{"--kubeconfig", kubeconfig, "--dry-run=server", "--is-upgrade", "--disable-openapi-validation"}
}

// An upgrade resets each value that it does not name. That must not remove keys, policies or cellgate.
func TestChartUpgrades(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const all = "masters=2,policies=p l 1/1s,cellgate.rules=domain: api"
	installed := renderChart(t, "--set="+all)
	installed.find("StatefulSet", "cellserver").Metadata.Annotations["meta.helm.sh/release-name"] = "cellserver"
	api := upgradeFrom(t, installed)
	for values, want := range map[string]string{
		all + ",masters=3":                                      "<nil>",
		all + ",policies=false,cellgate.rules=false":            "<nil>",
		all + ",memory=8Gi,storage=4096Mi":                      "<nil>",
		all + ",storage=8Gi":                                    "keep storage=4Gi",
		all + ",storageClass=fast":                              "cannot change the volumes",
		all + ",fullnameOverride=other":                         "would rename cellserver to other",
		all + "," + withTLS:                                     "would turn TLS on or off",
		all + ",tls.enabled=true,tls.existingSecret=cellserver": "nothing under the key ca.crt",
		all + ",masters=1":                                      "would remove 3 of the 6 pods",
		all + ",masters=1,single=true":                          "would remove 5 of the 6 pods",
		all + ",masters=3,replicas=1":                           "replicas must stay 2",
		"masters=2,cellgate.rules=domain: api":                  "no policies",
		"masters=2,policies=p l 1/1s":                           "no cellgate.rules",
	} {
		if _, err := helmTemplate(t, append(api, "--set="+values)...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", values, err, want)
		}
	}
}

func TestChartRemovesOnlyMarkedPods(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	installed := renderChart(t, "--set=masters=2")
	for _, name := range []string{"cellserver-3", "cellserver-4", "cellserver-5"} {
		if _, err := helmTemplate(t, upgradeFrom(t, installed)...); !strings.Contains(fmt.Sprint(err), name+" is not marked") {
			t.Errorf("before %s is marked: %v", name, err)
		}
		pod := chartObject{Kind: "Pod"}
		pod.Metadata.Name, pod.Metadata.Annotations = name, map[string]string{"cellserver/remove": "true"}
		installed.objects = append(installed.objects, pod)
	}
	renderChart(t, upgradeFrom(t, installed)...)
}

// The chart generates the passwords once. From then on it only checks the Secret, as it does a user's own.
func TestChartKeepsPasswords(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	installed := renderChart(t)
	secret := installed.find("Secret", "cellserver")
	if secret.Metadata.Annotations["helm.sh/hook"] == "" {
		t.Error("the Secret is part of the revision, so a rollback would bring back old passwords")
	}
	if renderChart(t).find("Secret", "cellserver").Data["app"] == secret.Data["app"] {
		t.Error("two releases have the same password")
	}
	upgraded := renderChart(t, upgradeFrom(t, installed)...)
	if slices.ContainsFunc(upgraded.objects, func(o chartObject) bool { return o.Kind == "Secret" }) {
		t.Error("an upgrade replaces the Secret")
	}

	secret.Metadata.Name = "own"
	installed = renderChart(t, "--set=existingSecret=own")
	installed.objects = append(installed.objects, secret)
	for _, row := range []struct{ password, existingSecret, want string }{
		{chartPassword("app"), "own", "<nil>"},
		{chartPassword("app"), "", "would change all passwords"},
		{"", "own", "no password under the key app"},
		{"secret\n", "own", "app ends in a newline"},
	} {
		secret.Data["app"] = base64.StdEncoding.EncodeToString([]byte(row.password))
		_, err := helmTemplate(t, append(upgradeFrom(t, installed), "--set=existingSecret="+row.existingSecret)...)
		if !strings.Contains(fmt.Sprint(err), row.want) {
			t.Errorf("%q: %v", row, err)
		}
	}
}

// firstChart is the commit of 0.6.0, the first release with a chart.
const firstChart = "8be4364"

func firstChartDir(t *testing.T) string { return oldrelease.Source(t, firstChart) + "/deploy/chart" }

// withFirstDefaults returns today's chart as helm upgrade --reuse-values renders it.
func withFirstDefaults(t *testing.T) string {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(chartDir)); err != nil {
		t.Fatal(err)
	}
	copyFile(t, firstChartDir(t)+"/values.yaml", dir+"/values.yaml")
	return dir
}

// wantKept requires that an upgrade keeps all objects, with what clients use and what cannot change.
func wantKept(t *testing.T, before, after *chart) {
	t.Helper()
	for _, old := range before.objects {
		if old.Kind == "Secret" {
			continue
		}
		for _, path := range []string{
			"spec selector", "spec podSelector", "spec serviceName", "spec podManagementPolicy", "spec volumeClaimTemplates",
			"spec clusterIP", "spec ports", "spec template metadata", podSpec + "securityContext",
		} {
			if got := after.find(old.Kind, old.Metadata.Name).at(path); got != old.at(path) {
				t.Errorf("%s %s: %s was %s, and is %s", old.Kind, old.Metadata.Name, path, old.at(path), got)
			}
		}
	}
	if len(after.names("Secret")) > 0 {
		t.Error("the upgrade makes new passwords")
	}
}

func TestChartKeepsWhatItsFirstReleaseMade(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, values := range []string{"--set=cellgate.rules=x,cellgate.trustedProxies=10.244.0.0/16,memory=1Gi", "--set=single=true,storageClass=fast", "--set=masters=2,networkPolicy=false"} {
		old := renderRelease(t, "limits", firstChartDir(t), values)
		arguments := append(upgradeFrom(t, old), values, "--set=image=new")
		fresh, reused := renderRelease(t, "limits", chartDir, arguments...), renderRelease(t, "limits", withFirstDefaults(t), arguments...)
		wantKept(t, old, fresh)
		for _, o := range fresh.objects {
			want := strings.Replace(o.at(""), `,"type":"ClusterIP"`, "", 1) // which is Kubernetes's default
			if got := reused.find(o.Kind, o.Metadata.Name).at(""); got != want {
				t.Errorf("with the old defaults:\n%s\nwant:\n%s", got, want)
			}
		}
	}
}
