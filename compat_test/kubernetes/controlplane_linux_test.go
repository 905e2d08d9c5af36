package kubernetes_test

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// patience is generous, because the control plane is slow on a busy machine.
const patience = 5 * time.Minute

// A controlPlane is etcd, an API server and a controller manager, on loopback.
type controlPlane struct {
	url, token, authority string
	client                *http.Client
}

func startControlPlane(t *testing.T) *controlPlane {
	dir, files, port := t.TempDir(), harness.MakeCertificates(t), testenv.FreePort(t)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: harness.RootsOf(t, files)}}
	c := &controlPlane{
		url: "https://" + testenv.Address(port), token: rand.Text(), authority: files.Authority,
		client: &http.Client{Transport: transport, Timeout: harness.Patience},
	}

	etcd := "http://" + testenv.Address(testenv.FreePort(t))
	peer := "http://" + testenv.Address(testenv.FreePort(t))
	startDaemon(t, "etcd", "--data-dir="+dir+"/etcd",
		"--listen-client-urls="+etcd, "--advertise-client-urls="+etcd,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer)

	harness.WriteText(t, dir+"/tokens", c.token+",admin,admin,system:masters\n")
	startDaemon(t, "kube-apiserver", "--etcd-servers="+etcd,
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", fmt.Sprint("--secure-port=", port),
		"--endpoint-reconciler-type=none", // the default refuses a loopback address
		"--tls-cert-file="+files.Certificate, "--tls-private-key-file="+files.Key,
		"--token-auth-file="+dir+"/tokens", "--authorization-mode=RBAC",
		"--service-account-issuer="+c.url, "--service-account-key-file="+files.Certificate,
		"--service-account-signing-key-file="+files.Key, "--service-cluster-ip-range=10.96.0.0/16")
	c.await(t, "/readyz")

	startDaemon(t, "kube-controller-manager", "--kubeconfig="+c.kubeconfig(t, "default"),
		"--secure-port=0", "--leader-elect=false", "--root-ca-file="+c.authority,
		"--flex-volume-plugin-dir="+dir+"/plugins") // it would create the default below /usr
	c.await(t, "/api/v1/namespaces/default/serviceaccounts/default")

	var reporter sync.WaitGroup
	reporter.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(200 * time.Millisecond) {
			if err := c.reportPods(); err != nil {
				t.Log(err) // a pod may have gone meanwhile, and the next round tries again
			}
		}
	})
	t.Cleanup(reporter.Wait)
	return c
}

// startDaemon runs a program until the test ends, and shows the end of its log after a failure.
func startDaemon(t *testing.T, name string, arguments ...string) {
	var log strings.Builder
	command := testenv.CommandContext(t.Context(), realredis.Tool(t, name), arguments...)
	command.Env, command.Stderr = []string{"HOME=" + t.TempDir()}, &log
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := command.Wait(); t.Failed() {
			t.Logf("%s: %v\n%s", name, err, log.String()[max(0, log.Len()-1000):])
		}
	})
}

func (c *controlPlane) kubeconfig(t *testing.T, namespace string) string {
	path := t.TempDir() + "/kubeconfig"
	harness.WriteText(t, path, fmt.Sprintf(`current-context: test
contexts: [{name: test, context: {cluster: test, user: test, namespace: %q}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: test, user: {token: %q}}]
`, namespace, c.url, c.authority, c.token))
	return path
}

// shell inherits only PATH, so that no command can reach a cluster of the developer's. Its
// namespace does not exist yet.
func (c *controlPlane) shell(t *testing.T, namespace string) harness.Shell {
	return harness.Shell{T: t, Environment: []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(),
		"KUBECONFIG=" + c.kubeconfig(t, namespace), "NAMESPACE=" + namespace,
	}}
}

// ask decodes the answer into result, unless that is nil.
func (c *controlPlane) ask(method, path, patch string, result any) error {
	request, err := http.NewRequest(method, c.url+path, strings.NewReader(patch))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	request.Header.Set("Content-Type", "application/merge-patch+json")
	response, err := c.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", method, path, response.Status)
	}
	if result == nil {
		return nil
	}
	return json.NewDecoder(response.Body).Decode(result)
}

func (c *controlPlane) await(t *testing.T, path string) {
	t.Helper()
	harness.Eventually(t, "the API server has "+path, patience, func() bool {
		return c.ask("GET", path, "", nil) == nil
	})
}

// reportPods gives new pods the status that a kubelet would, since hooks and rollouts wait for it.
func (c *controlPlane) reportPods() error {
	var pending struct {
		Items []struct {
			Metadata struct{ Name, Namespace string }
			Spec     struct{ RestartPolicy string }
		}
	}
	if err := c.ask("GET", "/api/v1/pods?fieldSelector=status.phase=Pending", "", &pending); err != nil {
		return err
	}
	for _, pod := range pending.Items {
		patch := `{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}`
		if pod.Spec.RestartPolicy == "Never" {
			patch = `{"status": {"phase": "Succeeded"}}`
		}
		path := "/api/v1/namespaces/" + pod.Metadata.Namespace + "/pods/" + pod.Metadata.Name + "/status"
		if err := c.ask("PATCH", path, patch, nil); err != nil {
			return err
		}
	}
	return nil
}
