package deploy_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const withTLS = "tls.enabled=true,tls.existingSecret=certificate"

// The Secret changes before any pod restarts, twice, and then loses its previous passwords.
func TestChartRotatesPasswords(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	r := renderChart(t).install()
	r.awaitRoles(1, 2)
	if line := harness.ReadText(t, fmt.Sprintf("/proc/%d/cmdline", r.pods[0].Command.Process.Pid)); strings.Contains(line, awkwardPassword) {
		t.Errorf("ps shows %q", line)
	}
	secret := r.secrets["cellserver"]
	first := maps.Clone(secret)
	for round := range 2 {
		for key := range first {
			secret[key+"-previous"], secret[key] = secret[key], fmt.Sprint(first[key], round)
		}
		r.updateSecrets()
		r.password = secret["admin"]
		for _, pod := range r.pods {
			harness.WaitFor(t, "the running pod takes the new passwords", func() bool {
				return pod.says("OK", "AUTH", "app", secret["app"]) && pod.says(secret["node-previous"], "CONFIG", "GET", "masterauth")
			})
		}
		r.wantStandalone("app", secret["app"])
		r.rollingRestart()
		r.awaitRoles(1, 2)
		r.wantStandalone("app", secret["app-previous"])
		r.spend()
	}
	previous := secret["app-previous"]
	maps.DeleteFunc(secret, func(key, _ string) bool { return first[key] == "" })
	r.updateSecrets()
	r.rollingRestart()
	r.awaitRoles(1, 2)
	r.wantStandalone("app", secret["app"])
	for _, pod := range r.pods {
		if _, err := pod.try("AUTH", "app", previous); !strings.HasPrefix(fmt.Sprint(err), "WRONGPASS") {
			t.Errorf("with the previous password: %v", err)
		}
	}
	r.wantExact()
}

func TestChartTakesSeparateAuthorities(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const roots = `":{"items":[{"key":"ca.crt","path":"ca.crt"}],"name":"cellserver"}}`
	const pair = `{"secret":{"items":[{"key":"tls.crt","path":"tls.crt"},{"key":"tls.key","path":"tls.key"}],"name":"certificate"}}`
	for kind, source := range map[string]string{"Secret": "secret", "ConfigMap": "configMap"} {
		values := "--set=cellgate.rules=x," + withTLS + ",tls.ca" + kind + "=cellserver"
		c := renderChart(t, values)
		c.want("StatefulSet", "cellserver", map[string]string{podSpec + "volumes": source + roots + "," + pair})
		c.want("Deployment", "cellserver-cellgate", map[string]string{podSpec + "volumes": source + roots + "]"})
		// The chart's own objects of that name lack the key.
		if _, err := helmTemplate(t, append(upgradeFrom(t, c), values)...); !strings.Contains(fmt.Sprint(err), kind+" cellserver has nothing under the key ca.crt") {
			t.Errorf("%s: %v", kind, err)
		}
	}
	if _, err := helmTemplate(t, "--set="+withTLS+",tls.caSecret=a,tls.caConfigMap=b"); !strings.Contains(fmt.Sprint(err), "only one of") {
		t.Errorf("with both: %v", err)
	}
}

// renewCertificate fills the Secret as cert-manager does, with a certificate that has no IP address,
// from a new authority. The fleet's client then trusts only that one.
func (r *release) renewCertificate() {
	public, key, errOfKey := ed25519.GenerateKey(nil)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: rand.Text()}, DNSNames: []string{"localhost"},
		NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	signed, errOfSigning := x509.CreateCertificate(rand.Reader, template, template, public, key)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(errOfKey, errOfSigning, err); err != nil {
		r.t.Fatal(err)
	}
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})
	r.secrets["certificate"] = map[string]string{
		"tls.crt": string(certificate), "ca.crt": string(certificate),
		"tls.key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})),
	}
	r.tls = &tls.Config{
		ServerName: "localhost", RootCAs: x509.NewCertPool(),
		Certificates: []tls.Certificate{{Certificate: [][]byte{signed}, PrivateKey: key}},
	}
	r.tls.RootCAs.AppendCertsFromPEM(certificate)
}

// environment returns the variables of a workload's container, with its Secrets mounted here.
func (r *release) environment(kind, name string) (environment []string) {
	pod := r.chart.find(kind, name).Spec.Template.Spec
	local := strings.NewReplacer(append(r.mountSecrets(pod, r.t.TempDir()), clusterService, fmt.Sprint("localhost:", r.pods[1].port),
		"=0.0.0.0", "=127.0.0.1", ":9090", testenv.Address(testenv.FreePort(r.t)), "/etc/cellgate", r.chart.mount("cellserver-cellgate"))...)
	for name, value := range r.chart.variables(pod.Containers[0], "") {
		environment = append(environment, local.Replace(name+"="+value))
	}
	return environment
}

// wantAnswersInPod runs status, top and usage with the environment of a pod.
func (r *release) wantAnswersInPod(options ...string) {
	r.t.Helper()
	for words, want := range map[string]string{"status": "All is well.", "top": "refused", "usage acme": "api minute"} {
		harness.WaitFor(r.t, words+" works in a pod", func() bool {
			command := testenv.Command(harness.Binary(r.t, false), append(strings.Fields(words), options...)...)
			command.Env = r.environment("StatefulSet", "cellserver")
			out, err := command.CombinedOutput()
			r.t.Logf("%s: %s", words, out)
			return err == nil && strings.Contains(string(out), want)
		})
	}
}

// TestChartClientCertificates turns TLS on with client certificates, renews the certificate, and turns TLS off again.
func TestChartClientCertificates(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const rules = `--set-literal=cellgate.rules={domain: api, descriptors: [{key: a, rate_limit: {rule: 1000/year}}],
check: {descriptors: [{entries: [{key: a, from: address}]}]}}`
	r := renderChart(t).install()
	r.awaitRoles(1, 2)
	r.spend()
	r.renewCertificate()
	r.recreate(renderChart(t, shippedPolicies, rules, "--set=cellgate.trustedProxies=10.244.0.0/16,tls.requireClientCertificate=true,"+withTLS))

	r.renewCertificate()
	r.updateSecrets()
	masters, _ := r.awaitRoles(1, 2)
	r.wantStandalone("app", chartPassword("app"))
	anonymous := r.tls.Clone()
	anonymous.Certificates = nil
	for _, pod := range r.pods {
		for _, port := range []int{pod.port, pod.standalonePort} {
			for _, config := range []*tls.Config{nil, anonymous} {
				client := (&fleet{password: r.password, tls: config}).connect(testenv.Address(port))
				if client.Ping(t.Context()).Err() == nil {
					t.Errorf("a client without a certificate is served, TLS %t", config != nil)
				}
				client.Close()
			}
		}
	}

	gate := harness.LaunchGate(t, harness.CellgateBinary(t), r.environment("Deployment", "cellserver-cellgate"), harness.LongStoreTimeout)
	harness.WaitFor(t, "cellgate counts in the store", func() bool {
		harness.AskGate("GET", "http://"+gate.HTTP+"/check", "")
		return masters[0].says("gate:", "KEYS", "gate:*")
	})
	options := []string{"--cert", r.secretDir + "/etc/tls/tls.crt", "--key", r.secretDir + "/etc/tls/tls.key"}
	r.wantAnswersInPod(options...)
	aliases := r.chart.find("StatefulSet", "cellserver").at("spec template spec hostAliases")
	if aliases != `[{"hostnames":["`+strings.TrimSuffix(clusterService, ":6379")+`"],"ip":"127.0.0.1"}]` {
		t.Errorf("commands in a pod need a ready pod: the aliases are %s", aliases)
	}
	sync := testenv.Command(harness.Binary(t, false), append([]string{"sync", "-"}, options...)...)
	sync.Env, sync.Stdin = r.environment("StatefulSet", "cellserver"), bytes.NewBufferString(harness.ManyCustomers(1, "pro"))
	if out, err := sync.CombinedOutput(); err != nil {
		t.Errorf("the sync in a pod: %v: %s", err, out)
	}
	r.rollingRestart()
	r.spend()

	r.tls = nil
	r.recreate(renderChart(t))
	r.wantExact()
}

func TestChartAnnouncesOnlyCertifiedNames(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const wildcard = "*.cellserver-pods.default.svc"
	const refusal = "First add the name " + wildcard
	for _, row := range []struct{ name, announce, want string }{
		{"cellserver.default.svc", "false", "<nil>"},
		{"cellserver.default.svc", "true", refusal},
		{wildcard, "true", "<nil>"},
		{wildcard + ".cluster.local", "true", refusal},
		{podName(0), "true", refusal},
	} {
		files := harness.MakeCertificatesFor(t, row.name, net.IPv4(127, 0, 0, 1))
		chain := harness.ReadText(t, files.Certificate) + harness.ReadText(t, files.Authority)
		encoded := base64.StdEncoding.EncodeToString([]byte(chain))
		secret := chartObject{Kind: "Secret", Data: map[string]string{"tls.crt": encoded, "tls.key": encoded, "ca.crt": encoded}}
		secret.Metadata.Name = "certificate"
		api := upgradeFrom(t, &chart{t, []chartObject{secret}})
		_, err := helmTemplate(t, append(api, "--set="+withTLS+",tls.announceHostnames="+row.announce)...)
		if !strings.Contains(fmt.Sprint(err), row.want) {
			t.Errorf("%q: %v", row, err)
		}
	}
}

// recreate stops all pods, as deleting the StatefulSet does, and starts those of another revision.
func (r *release) recreate(c *chart) {
	for _, pod := range r.pods {
		if err := pod.Command.Process.Signal(syscall.SIGTERM); err != nil {
			r.t.Fatal(err)
		}
	}
	for _, pod := range r.pods {
		pod.EndsAfter("SIGTERM")
	}
	r.apply(c)
	r.start(r.pods...)
	r.awaitRoles(1, 2)
}
