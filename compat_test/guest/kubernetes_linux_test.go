package guest_test

import (
	"crypto/tls"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/version"
	"github.com/cellserver/cellserver/limiter"
)

const (
	kubernetesPage = "operate/kubernetes.md"
	registry       = "localhost:5000"

	podLogs = `kubectl get pods -o wide; kubectl get events | tail -n 30; tail -n 25 /var/log/pods/*/*/*.log
		systemctl show -p Id -p NRestarts etcd 'kube*' coredns | xargs; journalctl -n 20 -u kubelet`

	// oneMachine fits the pods onto the guest. cellgate gets more time, because a round trip is slow there.
	oneMachine = " --set onePodPerMachine=false,cpu=250m,cellgate.replicas=1,cellgate.env.CELLGATE_STORE_TIMEOUT=3s"
	withFiles  = " --set-file policies=policies.conf,cellgate.rules=deploy/cellgate/policy.yaml --set cellgate.trustedProxies=10.0.0.0/8"
	upgrade    = "helm upgrade cellserver deploy/chart --reset-then-reuse-values "

	// Each client address has a budget, so its count stays in the store.
	podPolicies = "tokens month 1000000/month\nweb month 100/month\n"
)

var podName = regexp.MustCompile(`cellserver-\d`)

func TestKubernetes(t *testing.T) { onDebian(t, testKubernetes) }

func testKubernetes(s harness.Shell) {
	s.Run(startDocker + "; compat_test/guest/testdata/start-registry")
	build := forRegistry(inManual(s.T, kubernetesPage, "Installing", 0))
	buildOld := "cd " + oldClone + " && " + strings.ReplaceAll(build, version.Number, "old")
	s.Run("(" + buildOld + ") & " + build + " && wait $!") // one on each core
	s.T.Log("the images are pushed")
	s.Run("compat_test/guest/testdata/start-kubernetes")
	s.T.Log("the machine is ready")
	harness.WriteText(s.T, "../../policies.conf", podPolicies)

	step(s, "release", podLogs, testRelease)
	step(s, "last release", podLogs, testLastRelease)
}

func forRegistry(command string) string { return strings.ReplaceAll(command, "REGISTRY", registry) }

// testRelease takes today's chart from its installation to its removal.
func testRelease(s harness.Shell) {
	s.Run(forRegistry(inManual(s.T, kubernetesPage, "Installing", 1)) + oneMachine + withFiles)
	r := openRelease(s)
	s.Run(hasMaxmemory(r.cli("cellserver"), 176))
	s.WantRefused("redis-cli -e -h cellserver-standalone PING", "NOAUTH")
	s.WantRefused(r.cli("cellserver-standalone")+"--user app --pass "+r.app+" CL.ASSIGN acme PLAN pro", "NOPERM")
	r.step("deleted master", func(s harness.Shell) { s.Run("kubectl delete pod " + r.pod(s, "master")) })
	r.step("frozen master", r.freezeMaster)
	r.step("pod that waits", r.deleteWhileAnotherIsDown)
	r.step("lost volume", func(s harness.Shell) {
		s.Run(strings.ReplaceAll(inManual(s.T, kubernetesPage, "Replacing a pod's volume", 0), "cellserver-1", r.pod(s, "slave")))
	})
	r.step("policies and password", r.changePoliciesAndPassword)
	r.step("bad change", func(s harness.Shell) { // which the check Job cannot see
		s.WantRefused(upgrade+"--set 'config=include /missing.conf' --rollback-on-failure --timeout 2m", "has been rolled back")
	})
	r.step("all pods", func(s harness.Shell) { s.Run("kubectl delete pods --all --timeout 3m") })
	r.step("TLS", r.turnOnTLS)
	step(s, "uninstall", "", func(s harness.Shell) {
		s.Run("systemctl restart coredns; helm uninstall cellserver") // no cache keeps the pods' names alive
		s.Run("kubectl wait pods --all --for delete --timeout 3m")    // after ten, the kubelet would kill them
		s.Want("kubectl get secret/cellserver pvc/data-cellserver-0 -o name | wc -l", "2")
	})
}

// testLastRelease upgrades the last release's chart and image, and rolls that back.
func testLastRelease(s harness.Shell) {
	wantVersion := func(s harness.Shell, isToday bool) {
		s.Run("kubectl rollout status statefulset/cellserver --timeout 10m")
		for pod := range 3 {
			if got := s.Run(fmt.Sprintf("kubectl exec cellserver-%d -- /cellserver --version", pod)); strings.Contains(got, version.Number) != isToday {
				s.T.Errorf("pod %d runs %s", pod, got)
			}
		}
	}
	s.Run("kubectl delete pvc --all; kubectl delete secret cellserver --ignore-not-found")
	s.Run("helm install cellserver " + oldClone + "/deploy/chart --set image=" + registry + "/cellserver:old" + oneMachine + withFiles)
	r := openRelease(s)
	r.step("upgrade", func(s harness.Shell) {
		s.Run(upgrade + "--set image=" + registry + "/cellserver:" + version.Number)
		wantVersion(s, true)
	})
	r.step("rollback", func(s harness.Shell) {
		s.Run(inManual(s.T, kubernetesPage, "Rolling back", 0))
		wantVersion(s, false)
	})
}

// A release is the installed chart, with an application on each of its Services.
type release struct {
	shell               harness.Shell
	admin, app          string // passwords
	tls                 *tls.Config
	tlsFlags            string // of redis-cli
	standalone, cluster *ledger
	visitors            int // of cellgate
}

func openRelease(s harness.Shell) *release {
	secret := func(key string) string {
		return s.Run("kubectl get secret cellserver -o jsonpath='{.data." + key + "}' | base64 -d")
	}
	r := &release{shell: s, admin: secret("admin"), app: secret("app")}
	r.awaitPods(s)
	standalone, cluster := r.callers()
	r.standalone, r.cluster = keepLedger(s.T, "the stock client", standalone), keepLedger(s.T, "the library", cluster)
	r.awaitCellgate(s)
	return r
}

func (r *release) callers() (standalone, cluster caller) {
	t := r.shell.T
	return plainCaller(t, redis.Options{Addr: "cellserver-standalone.default.svc:6379", Username: "app", Password: r.app, TLSConfig: r.tls}),
		libraryCaller(t, limiter.Config{URL: "redis://app:" + r.app + "@cellserver.default.svc:6379", TLS: r.tls})
}

func (r *release) restartApplication() {
	standalone, cluster := r.callers()
	r.standalone.use(standalone)
	r.cluster.use(cluster)
}

// step makes a change, after which the pods, the application and cellgate must work again.
func (r *release) step(name string, change func(harness.Shell)) {
	r.shell.T.Helper()
	step(r.shell, name, "", func(s harness.Shell) {
		change(s)
		r.awaitPods(s)
		r.standalone.awaitAnswers(s.T)
		r.cluster.awaitAnswers(s.T)
		r.awaitCellgate(s)
	})
}

// cli returns the start of a command for a server at a Service's or a pod's name.
func (r *release) cli(name string) string {
	return "REDISCLI_AUTH=" + r.admin + " timeout 10 redis-cli -e " + r.tlsFlags + " -h " + name + ".default.svc "
}

func (r *release) awaitPods(s harness.Shell) {
	s.T.Helper()
	s.Run(inManual(s.T, kubernetesPage, "Installing", 2) + " --timeout 10m")
	await(s, "kubectl exec cellserver-0 -- /cellserver status --nodes-only")
}

// awaitCellgate waits until a request from a new address is counted in the store.
func (r *release) awaitCellgate(s harness.Shell) {
	s.T.Helper()
	r.visitors++
	await(s, fmt.Sprintf("curl -sS -m 10 -H 'X-Forwarded-For: 192.0.2.%d' cellserver-cellgate:8080/check; %s KEYS '*192.0.2.%[1]d*' | grep 192",
		r.visitors, r.cli("cellserver-standalone")))
}

// pod returns the name of a pod that has a flag in CLUSTER NODES.
func (r *release) pod(s harness.Shell, flag string) string {
	return podName.FindString(s.Run(r.cli("cellserver") + "CLUSTER NODES | grep " + flag))
}

// processOf returns a word for the shell that is the ID of a pod's server.
func processOf(pod string) string {
	return "$(pgrep -f '^/cellserver .*announce-hostname " + pod + "')"
}

// deleteWhileAnotherIsDown requires that a pod runs on while the majority needs it.
func (r *release) deleteWhileAnotherIsDown(s harness.Shell) {
	replicas := podName.FindAllString(s.Run(r.cli("cellserver")+"CLUSTER NODES | grep slave"), 2)
	down, deleted := replicas[0], replicas[1]
	s.Run("kill -STOP " + processOf(down) + "; kubectl delete pod --wait=false " + deleted)
	await(s, "grep 'Waiting to shut down' /var/log/pods/default_"+deleted+"_*/*/*.log")
	r.cluster.awaitAnswers(s.T)
	server := s.Run("echo " + processOf(deleted) + "; kill -CONT " + processOf(down))
	await(s, "! kill -0 "+server)
}

// freezeMaster leaves the master's connections open and unanswered, until the liveness probe has restarted it.
func (r *release) freezeMaster(s harness.Shell) {
	master := r.pod(s, "master")
	func() {
		defer r.standalone.hold()()
		defer r.cluster.hold()()
		await(s, "kubectl exec "+master+" -- /cellserver status --nodes-only")
		s.Run("kill -STOP " + processOf(master))
	}()
	r.standalone.awaitAnswers(s.T)
	r.cluster.awaitAnswers(s.T)
	r.awaitCellgate(s)
	s.Run("kubectl wait pod/" + master + " --for jsonpath={.status.containerStatuses[0].restartCount}=1 --timeout 5m")
}

func (r *release) changePoliciesAndPassword(s harness.Shell) {
	const pods = "kubectl get pods -o jsonpath='{..uid} {..restartCount}'"
	before := s.Run(pods)
	harness.WriteText(s.T, "../../policies.conf", podPolicies+"new day 777/day\n")
	s.Run(inManual(s.T, kubernetesPage, "Changing a release", 0))
	s.With("OLD="+r.app, "NEW=NEW").Run(inManual(s.T, kubernetesPage, "Changing a password", 0))
	for pod := range 3 {
		cli := r.cli(fmt.Sprintf("cellserver-%d.cellserver-pods", pod))
		await(s, cli+"CL.POLICY LIST | grep 777/day")
		await(s, cli+"AUTH app NEW")
		s.Run(cli + "AUTH app " + r.app)
	}
	r.app = "NEW"
	r.restartApplication()
	s.Run(inManual(s.T, kubernetesPage, "Changing a password", 1))

	harness.WriteText(s.T, "../../policies.conf", podPolicies)
	s.Run(inManual(s.T, kubernetesPage, "Changing a release", 0))
	const askEachPod = "for n in 0 1 2; do kubectl exec cellserver-$n -- redis-cli INFO policies; done"
	await(s, askEachPod+" | grep -c last_load_status:err | grep 3")
	s.Run(inManual(s.T, kubernetesPage, "Changing a release", 1))
	s.Want(askEachPod+" | grep -c last_load_status:ok", "3")
	s.Want(pods, before)
}

func (r *release) turnOnTLS(s harness.Shell) {
	s.Run(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out ca.crt -subj /CN=cellserver \
		-addext 'subjectAltName=DNS:cellserver-standalone.default.svc,DNS:cellserver.default.svc,DNS:*.cellserver-pods.default.svc'
		kubectl create secret generic certificate --from-file tls.key,ca.crt,tls.crt=ca.crt`)
	s.Run(inManual(s.T, kubernetesPage, "TLS", 0) + " --timeout 3m")
	s.Run("curl -fsS cellserver-cellgate:8080/check") // it stays ready without its store
	values := regexp.MustCompile(`--set tls[^` + "`" + `]*`).FindString(harness.DocSection(s.T, kubernetesPage, "TLS"))
	s.Run(upgrade + strings.Replace(values, "SECRET", "certificate", 1))
	r.tls = &tls.Config{RootCAs: harness.RootsOf(s.T, harness.Certificates{Authority: "../../ca.crt"})}
	r.tlsFlags = "--tls --cacert ca.crt"
	r.restartApplication()

	// A stock cluster client expects a certificate for the host that a node announces.
	client := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{"cellserver.default.svc:6379"}, Username: "app", Password: r.app, TLSConfig: r.tls,
	})
	defer client.Close()
	r.awaitPods(s)
	harness.Eventually(s.T, "a cluster client is served", patience, func() bool {
		return client.Do(s.T.Context(), "CL.THROTTLE", "k", 9, 1, 1).Err() == nil
	})
}
