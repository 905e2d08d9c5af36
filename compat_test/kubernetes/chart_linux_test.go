package kubernetes_test

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
)

const (
	chartDir  = "../../deploy/chart"
	oldCommit = "5b619c79" // 0.7.0

	upgrade = "helm upgrade cellserver deploy/chart --reset-then-reuse-values "
	files   = "--set-file policies=deploy/policies.conf,cellgate.rules=deploy/cellgate/policy.yaml --set cellgate.trustedProxies=10.244.0.0/16"
	names   = " -o jsonpath='{.items[*].metadata.name}'"
)

func TestChart(t *testing.T) {
	skipUnlessAskedFor(t)
	c := startControlPlane(t)
	old := oldrelease.Source(t, oldCommit) + "/deploy/chart"
	for name, test := range map[string]func(shell){
		"life":         testLife,
		"scaled":       testScaledByHand,
		"single":       testSingleThenTLS,
		"subchart":     testSubchartInNewNamespace,
		"old-subchart": testOldSubchart,
		"tenant":       testTenant,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(c.shell(t, name).with("OLD="+old, "PARENT="+parentOf(t, chartDir), "OLD_PARENT="+parentOf(t, old)))
		})
	}
}

// parentOf returns a chart whose own Service has the release's name, unless service is false.
func parentOf(t *testing.T, subchart string) string {
	dir := t.TempDir()
	if err := os.CopyFS(dir+"/charts/cellserver", os.DirFS(subchart)); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(dir+"/templates", 0o700); err != nil {
		t.Fatal(err)
	}
	harness.WriteText(t, dir+"/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n")
	harness.WriteText(t, dir+"/values.yaml", `service: true
cellserver: {existingSecret: own, networkPolicy: false}
`)
	harness.WriteText(t, dir+"/templates/service.yaml", `{{ if .Values.service }}
apiVersion: v1
kind: Service
metadata: {name: {{ .Release.Name }}}
spec: {ports: [{port: 80}]}
{{ end }}`)
	return dir
}

// awaitPods waits for the rollout, and requires that the configuration lists as many nodes.
func (s shell) awaitPods(name string, pods int) {
	s.t.Helper()
	s.run(fmt.Sprint("kubectl rollout status statefulset/", name, " --timeout ", patience))
	s.run(fmt.Sprint("kubectl wait statefulset/", name, " --for 'jsonpath={.status.replicas}=", pods, "' --timeout ", patience))
	config := s.run("kubectl get configmap " + name + " -o jsonpath='{.data}'")
	if nodes := strings.Count(config, ".svc:6379"); max(nodes, 1) != pods {
		s.t.Fatalf("%d pods have a configuration for %d nodes", pods, nodes)
	}
}

// remember returns a check that the passwords and the first volume are still the same objects.
func (s shell) remember() (wantKept func()) {
	const get = "kubectl get secret/cellserver pvc/data-cellserver-0 " +
		"-o jsonpath='{.items[*].metadata.uid} {.items[0].data}'"
	before := s.run(get)
	return func() {
		s.t.Helper()
		s.want(get, before)
	}
}

// follow runs one block of commands, counted from 0, of the numbered steps under a heading.
func (s shell) follow(heading string, block int) {
	s.t.Helper()
	section := harness.DocSection(s.t, "operate/kubernetes.md", heading)
	blocks := regexp.MustCompile(`(?m)(^ {7}.*\n)+`).FindAllString(section, -1)
	if block >= len(blocks) {
		s.t.Fatalf("%s has only %d blocks of commands", heading, len(blocks))
	}
	s.run(blocks[block])
}

func testLife(s shell) {
	const image = "kubectl get pod cellserver-0 -o jsonpath='{.spec.containers[0].image}'"
	s.run("kubectl create namespace $NAMESPACE")
	s.run("kubectl label namespace $NAMESPACE pod-security.kubernetes.io/enforce=restricted")
	s.run(`helm install cellserver "$OLD" --set console.host=limits.example.com ` + files)
	s.awaitPods("cellserver", 3)
	wantKept := s.remember()

	s.run("helm upgrade cellserver deploy/chart --reuse-values --set image=cellserver:new")
	s.awaitPods("cellserver", 3)
	s.want(image, "cellserver:new")
	s.run("kubectl rollout restart statefulset/cellserver")

	// The second round shows that the first leaves neither a conflict nor a consent behind.
	for range 2 {
		s.wantRefused(upgrade+"--set masters=2", "would cut off the clients")
		s.follow("Growing", 0)
		s.awaitPods("cellserver", 6)
		s.wantRefused(upgrade+"--set masters=1", "would remove 3 of the 6 pods")
		s.follow("Shrinking", 0)
		s.awaitPods("cellserver", 3)
		s.want("kubectl get pvc"+names, "data-cellserver-0 data-cellserver-1 data-cellserver-2")
	}

	s.run("helm rollback cellserver 1")
	s.awaitPods("cellserver", 3)
	s.want(image, "cellserver:0.7.0")
	wantKept()

	s.run("helm uninstall cellserver --cascade foreground --wait")
	s.run("helm install cellserver deploy/chart --wait " + files)
	s.awaitPods("cellserver", 3)
	wantKept()
}

// The manual of 0.7.0 shrank a release with kubectl scale, which then owns the number of pods.
func testScaledByHand(s shell) {
	s.run(`helm install cellserver "$OLD" --create-namespace --set masters=2`)
	s.run("kubectl scale statefulset/cellserver --replicas 3")
	s.run(upgrade + "--set masters=1,standalone.enabled=false")
	if !strings.HasPrefix(s.run("helm version --short"), "v3.") {
		complaint := s.wantRefused(upgrade+"--set masters=2", "kubectl has set the number of pods")
		s.awaitPods("cellserver", 3)
		s.run(regexp.MustCompile(`kubectl --namespace .*`).FindString(complaint))
	}
	s.run(upgrade + "--set masters=2")
	s.awaitPods("cellserver", 6)
}

func testSingleThenTLS(s shell) {
	s.run("helm install cellserver deploy/chart --create-namespace --set single=true")
	s.awaitPods("cellserver", 1)
	wantKept := s.remember()
	s.follow("Turning a single pod into a cluster", 0) // the next step is for pods that are not ready
	s.awaitPods("cellserver", 3)

	made := harness.MakeCertificatesFor(s.t, "*.cellserver-pods.single.svc", net.IPv4(127, 0, 0, 1))
	s.run(fmt.Sprintf("kubectl create secret generic tls --from-file tls.crt=%q,tls.key=%q,ca.crt=%q",
		made.Certificate, made.Key, made.Authority))
	const turnOn = upgrade + "--set tls.enabled=true,tls.announceHostnames=true,tls.existingSecret=tls"
	s.wantRefused(turnOn, "needs all pods stopped")
	s.follow("TLS", 0)
	s.run(turnOn)
	s.awaitPods("cellserver", 3)
	wantKept()
}

func testSubchartInNewNamespace(s shell) {
	const install = `helm install shop "$PARENT" --create-namespace `
	const user = "kubectl get pod shop-cellserver-0 -o jsonpath='{.spec.securityContext.runAsUser}'"
	s.wantRefused(install+"--set cellserver.memory=8Gi", "needs storage=73Gi")
	s.run(install)
	s.want("kubectl get service shop -o jsonpath='{.spec.ports[*].port}'", "80")
	s.want("kubectl get networkpolicy"+names, "")
	s.awaitPods("shop-cellserver", 3)

	s.run(`helm upgrade shop "$PARENT" --set cellserver.replicas=3,cellserver.podSecurityContext.runAsUser=`)
	s.awaitPods("shop-cellserver", 4)
	s.want(user, "")

	s.run("kubectl annotate pod shop-cellserver-3 cellserver/remove=true")
	s.run(`helm upgrade shop "$PARENT" --reset-then-reuse-values --set cellserver.replicas=2`)
	s.awaitPods("shop-cellserver", 3)

	s.run("helm rollback shop 1")
	s.awaitPods("shop-cellserver", 3)
	s.want(user, "65532")
}

// In a new namespace, 0.7.0 gave a subchart the release's name. Its volumes have that name too.
func testOldSubchart(s shell) {
	for _, step := range []string{
		`helm install shop "$OLD_PARENT" --set service=false --create-namespace`,
		`helm upgrade shop "$PARENT" --set service=false`,
		`helm rollback shop`,
		`helm uninstall shop --cascade foreground --wait; helm install shop "$PARENT" --set service=false`,
	} {
		s.run(step)
		s.awaitPods("shop", 3)
		s.want("kubectl get statefulset,pvc"+names, "shop data-shop-0 data-shop-1 data-shop-2")
	}
}

// A forbidden lookup is an error, so the chart must ask for nothing outside its namespace.
func testTenant(s shell) {
	s.run("kubectl create namespace $NAMESPACE")
	s.run("kubectl create rolebinding tenant --clusterrole edit --user tenant")
	harness.Eventually(s.t, "the role applies", patience, func() bool {
		_, err := s.try("kubectl auth can-i create statefulsets --as tenant && kubectl get statefulsets --as tenant")
		return err == nil
	})
	for range 2 {
		s.run(`helm upgrade --install shop "$PARENT" --kube-as-user tenant`)
		s.awaitPods("shop-cellserver", 3)
	}
}
