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
			test(shell{c.shell(t, name).With("OLD="+old, "PARENT="+parentOf(t, chartDir), "OLD_PARENT="+parentOf(t, old))})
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

// A shell manages one namespace.
type shell struct{ harness.Shell }

// awaitPods waits for the rollout, and requires that the configuration lists as many nodes.
func (s shell) awaitPods(name string, pods int) {
	s.T.Helper()
	s.Run(fmt.Sprint("kubectl rollout status statefulset/", name, " --timeout ", patience))
	s.Run(fmt.Sprint("kubectl wait statefulset/", name, " --for 'jsonpath={.status.replicas}=", pods, "' --timeout ", patience))
	config := s.Run("kubectl get configmap " + name + " -o jsonpath='{.data}'")
	if nodes := strings.Count(config, ".svc:6379"); max(nodes, 1) != pods {
		s.T.Fatalf("%d pods have a configuration for %d nodes", pods, nodes)
	}
}

// remember returns a check that the passwords and the first volume are still the same objects.
func (s shell) remember() (wantKept func()) {
	const get = "kubectl get secret/cellserver pvc/data-cellserver-0 " +
		"-o jsonpath='{.items[*].metadata.uid} {.items[0].data}'"
	before := s.Run(get)
	return func() {
		s.T.Helper()
		s.Want(get, before)
	}
}

// follow runs one block of commands, counted from 0, of the numbered steps under a heading.
func (s shell) follow(heading string, block int) {
	s.T.Helper()
	s.Run(harness.IndentedBlock(s.T, harness.DocSection(s.T, "operate/kubernetes.md", heading), block))
}

func testLife(s shell) {
	const image = "kubectl get pod cellserver-0 -o jsonpath='{.spec.containers[0].image}'"
	s.Run("kubectl create namespace $NAMESPACE")
	s.Run("kubectl label namespace $NAMESPACE pod-security.kubernetes.io/enforce=restricted")
	s.Run(`helm install cellserver "$OLD" --set console.host=limits.example.com ` + files)
	s.awaitPods("cellserver", 3)
	wantKept := s.remember()

	s.Run("helm upgrade cellserver deploy/chart --reuse-values --set image=cellserver:new")
	s.awaitPods("cellserver", 3)
	s.Want(image, "cellserver:new")
	s.Run("kubectl rollout restart statefulset/cellserver")

	// The second round shows that the first leaves neither a conflict nor a consent behind.
	for range 2 {
		s.WantRefused(upgrade+"--set masters=2", "would cut off the clients")
		s.follow("Growing", 0)
		s.awaitPods("cellserver", 6)
		s.WantRefused(upgrade+"--set masters=1", "would remove 3 of the 6 pods")
		s.follow("Shrinking", 0)
		s.awaitPods("cellserver", 3)
		s.Want("kubectl get pvc"+names, "data-cellserver-0 data-cellserver-1 data-cellserver-2")
	}

	s.Run("helm rollback cellserver 1")
	s.awaitPods("cellserver", 3)
	s.Want(image, "cellserver:0.7.0")
	wantKept()

	s.Run("helm uninstall cellserver --cascade foreground --wait")
	s.Run("helm install cellserver deploy/chart --wait " + files)
	s.awaitPods("cellserver", 3)
	wantKept()
}

// The manual of 0.7.0 shrank a release with kubectl scale, which then owns the number of pods.
func testScaledByHand(s shell) {
	s.Run(`helm install cellserver "$OLD" --create-namespace --set masters=2`)
	s.Run("kubectl scale statefulset/cellserver --replicas 3")
	s.Run(upgrade + "--set masters=1,standalone.enabled=false")
	if !strings.HasPrefix(s.Run("helm version --short"), "v3.") {
		complaint := s.WantRefused(upgrade+"--set masters=2", "kubectl has set the number of pods")
		s.awaitPods("cellserver", 3)
		s.Run(regexp.MustCompile(`kubectl --namespace .*`).FindString(complaint))
	}
	s.Run(upgrade + "--set masters=2")
	s.awaitPods("cellserver", 6)
}

func testSingleThenTLS(s shell) {
	s.Run("helm install cellserver deploy/chart --create-namespace --set single=true")
	s.awaitPods("cellserver", 1)
	wantKept := s.remember()
	s.follow("Turning a single pod into a cluster", 0) // the next step is for pods that are not ready
	s.awaitPods("cellserver", 3)

	made := harness.MakeCertificatesFor(s.T, "*.cellserver-pods.single.svc", net.IPv4(127, 0, 0, 1))
	s.Run(fmt.Sprintf("kubectl create secret generic tls --from-file tls.crt=%q,tls.key=%q,ca.crt=%q",
		made.Certificate, made.Key, made.Authority))
	const turnOn = upgrade + "--set tls.enabled=true,tls.announceHostnames=true,tls.existingSecret=tls"
	s.WantRefused(turnOn, "needs all pods stopped")
	s.follow("TLS", 0)
	s.Run(turnOn)
	s.awaitPods("cellserver", 3)
	wantKept()
}

func testSubchartInNewNamespace(s shell) {
	const install = `helm install shop "$PARENT" --create-namespace `
	const user = "kubectl get pod shop-cellserver-0 -o jsonpath='{.spec.securityContext.runAsUser}'"
	s.WantRefused(install+"--set cellserver.memory=8Gi", "needs storage=49Gi")
	s.Run(install)
	s.Want("kubectl get service shop -o jsonpath='{.spec.ports[*].port}'", "80")
	s.Want("kubectl get networkpolicy"+names, "")
	s.awaitPods("shop-cellserver", 3)

	s.Run(`helm upgrade shop "$PARENT" --set cellserver.replicas=3,cellserver.podSecurityContext.runAsUser=`)
	s.awaitPods("shop-cellserver", 4)
	s.Want(user, "")

	s.Run("kubectl annotate pod shop-cellserver-3 cellserver/remove=true")
	s.Run(`helm upgrade shop "$PARENT" --reset-then-reuse-values --set cellserver.replicas=2`)
	s.awaitPods("shop-cellserver", 3)

	s.Run("helm rollback shop 1")
	s.awaitPods("shop-cellserver", 3)
	s.Want(user, "65532")
}

// In a new namespace, 0.7.0 gave a subchart the release's name. Its volumes have that name too.
func testOldSubchart(s shell) {
	for _, step := range []string{
		`helm install shop "$OLD_PARENT" --set service=false --create-namespace`,
		`helm upgrade shop "$PARENT" --set service=false`,
		`helm rollback shop`,
		`helm uninstall shop --cascade foreground --wait; helm install shop "$PARENT" --set service=false`,
	} {
		s.Run(step)
		s.awaitPods("shop", 3)
		s.Want("kubectl get statefulset,pvc"+names, "shop data-shop-0 data-shop-1 data-shop-2")
	}
}

// A forbidden lookup is an error, so the chart must ask for nothing outside its namespace.
func testTenant(s shell) {
	s.Run("kubectl create namespace $NAMESPACE")
	s.Run("kubectl create rolebinding tenant --clusterrole edit --user tenant")
	harness.Eventually(s.T, "the role applies", patience, func() bool {
		_, err := s.Try("kubectl auth can-i create statefulsets --as tenant && kubectl get statefulsets --as tenant")
		return err == nil
	})
	for range 2 {
		s.Run(`helm upgrade --install shop "$PARENT" --kube-as-user tenant`)
		s.awaitPods("shop-cellserver", 3)
	}
}
