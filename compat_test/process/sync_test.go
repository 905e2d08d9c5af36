package compat_test

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testenv"
)

// withPlans adds a policy file to a server's arguments.
func withPlans(t *testing.T, arguments ...string) []string {
	path := filepath.Join(t.TempDir(), "policies.conf")
	if err := os.WriteFile(path, []byte("api month 10/month\napi:pro month 20/month\napi:team month 30/month\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return append(arguments, "--policy-file", path)
}

// A syncRun is a way to run cellserver sync.
type syncRun struct {
	url, password string
	flags         []string
}

// want syncs a file, and checks the exit code and that the output has each of the texts.
func (r syncRun) want(t *testing.T, file string, code int, texts ...string) (output string) {
	t.Helper()
	command := testenv.Command(binary(t, false), append([]string{"sync", "--url", r.url, "-"}, r.flags...)...)
	command.Env, command.Stdin = append(os.Environ(), "REDISCLI_AUTH="+r.password), strings.NewReader(file)
	out, err := command.CombinedOutput()
	if command.ProcessState.ExitCode() != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(string(out), text) }) {
		t.Fatalf("%v:\n%swant code %d and %q", err, out, code, texts)
	}
	return string(out)
}

// wantRule checks the rule that applies to a customer.
func (n *storeNode) wantRule(t *testing.T, id, rule string) {
	t.Helper()
	if got := n.do(t, "CL.CHECK", id, "api", 0); !strings.Contains(got, " "+rule+" ") {
		t.Errorf("%s gets %s, want %s", id, got, rule)
	}
}

func manyCustomers(n int, plan string) string {
	var file strings.Builder
	file.WriteString("id,plan,cycle\n")
	for i := range n {
		fmt.Fprintf(&file, "customer-%d,%s,%d\n", i, plan, 1+i%31)
	}
	return file.String()
}

func TestSync(t *testing.T) {
	t.Parallel()
	n := startSingleStore(t, withPlans(t)...)[0]
	run, dry := syncRun{url: n.url()}, syncRun{url: n.url(), flags: []string{"--dry-run"}}
	trialEnd := time.Now().Add(time.Hour).Unix()
	for _, id := range []string{"left", "trial", "bought", "unnamed"} {
		n.do(t, "CL.ASSIGN", id, "PLAN", "pro")
		n.do(t, "CL.ASSIGN", id, "CYCLE", "9")
	}
	n.do(t, "CL.UNASSIGN", "bought", "PLAN")
	for _, id := range []string{"trial", "bought"} {
		n.do(t, "CL.ASSIGN", id, "PLAN", "team", "EXAT", trialEnd)
	}
	changes := func() string {
		_, rest, _ := strings.Cut(n.do(t, "INFO", "persistence"), "rdb_changes_since_last_save:")
		return strings.Fields(rest)[0]
	}
	const file = "ID;Plan;Cycle\r\nnew;Pro;15@Europe/Berlin\r\nfirst;;01@UTC\r\nleft;;\r\ntrial;;9\r\nbought;pro;9\r\nfree;;\r\n"

	before := changes()
	run.want(t, file+"late;gold;\r\n", 1, `line 8: the server has no plan "gold"`, "nothing was changed")
	dry.want(t, file, 0, `"new": cycle (none) -> 15@Europe/Berlin`, `"trial": plan pro -> (none)`, "5 to change, 1 unchanged")
	if changes() != before {
		t.Fatal("a faulty file or a dry run has changed something")
	}

	run.want(t, file, 0, "6 customers (plan, cycle): 5 changed, 1 unchanged, 0 refused\n")
	for id, rule := range map[string]string{
		"new": "20/month:15@Europe/Berlin", "left": "10/month", "trial": "30/month:9", "bought": "30/month:9", "unnamed": "20/month:9",
	} {
		n.wantRule(t, id, rule)
	}
	if usage := n.do(t, "CL.USAGE", "trial"); !strings.Contains(usage, fmt.Sprint(trialEnd)) {
		t.Errorf("the trial has another end: %s", usage)
	}
	before = changes()
	run.want(t, file, 0, "0 changed, 6 unchanged")
	if changes() != before {
		t.Error("a repeated sync has written something")
	}

	for id, rule := range map[string]string{"trial": "10/month:9", "bought": "20/month:9"} {
		n.do(t, "CL.ASSIGN", id, "PLAN", "team", "EXAT", 1) // the trial ends
		n.wantRule(t, id, rule)
	}
	run.want(t, "id,plan\nnew,team\n", 0, "(plan): 1 changed")
	n.wantRule(t, "new", "30/month:15@Europe/Berlin")
	run.want(t, "id,cycle\nnew,\n", 0, "(cycle): 1 changed")
	n.wantRule(t, "new", "30/month")
}

func TestSyncRefusals(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	arguments := withPlans(t)
	n := startSingleStore(t, arguments...)[0]
	n.do(t, "ACL", "SETUSER", "sync", "on", ">secret", "~a*", "+@all")
	run := syncRun{url: "redis://sync@" + n.address, password: "secret"}
	syncRun{url: run.url, password: "wrong"}.want(t, "id,plan\n", 1, "cannot connect", "WRONGPASS")
	run.want(t, "id,plan\nb,pro\na,pro\n", 1, `line 2: "b" was refused: NOPERM`, "1 changed, 0 unchanged, 1 refused")
	n.wantRule(t, "a", "20/month")

	// A trial stays even if its plan has left the file.
	n.do(t, "CL.ASSIGN", "a", "PLAN", "team", "EX", 3600)
	if err := os.WriteFile(arguments[1], []byte("api month 10/month\napi:pro month 20/month\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.do(t, "CL.POLICY", "LOAD")
	run.want(t, "id,plan\na,\n", 0, "1 changed")
	if usage := n.do(t, "CL.USAGE", "a"); !strings.Contains(usage, "team") || strings.Contains(usage, "pro") {
		t.Errorf("want only the trial: %s", usage)
	}

	n.do(t, "ACL", "SETUSER", "sync", "-cl.assign")
	run.want(t, "id,plan\nab,pro\n", 1, "broke off", "cl.assign")
	replica := startSingleStore(t, withPlans(t, "--replicaof", fmt.Sprint("127.0.0.1 ", n.port))...)[0]
	replica.await(t, "master_link_status:up", "INFO", "replication")
	syncRun{url: replica.url()}.want(t, "id,plan\nab,pro\n", 1, "give the URL of the master")
	syncRun{url: startSingleStore(t).url()}.want(t, "id,plan\n", 1, "--policy-file")
}

// TestSyncClusterOverTLS has a client certificate, and the shipped rights.
func TestSyncClusterOverTLS(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	files := makeCertificates(t)
	identity, identityFile := makeClientCertificate(t)
	key, err := x509.MarshalPKCS8PrivateKey(identity.PrivateKey)
	keyFile := filepath.Join(t.TempDir(), "client.key")
	if err != nil || os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600) != nil {
		t.Fatal("cannot write the key: ", err)
	}
	s, address := startTLSStore(t, clusterMasters, withPlans(t, append(passwordArguments(),
		"--tls-cert-file", files.certificate, "--tls-key-file", files.key, "--tls-ca-cert-file", identityFile)...))
	s.addUser(t, shippedUsers(t)["sync"])
	run := syncRun{url: "rediss://" + appUser + "@" + address, password: appPassword}
	run.want(t, "id,plan\n", 1, "certificate")

	run.flags = []string{"--cacert", files.authority, "--cert", identityFile, "--key", keyFile}
	n := testenv.Size(2000, 100_000)
	run.want(t, manyCustomers(n, "pro"), 0, fmt.Sprintf(": %d changed", n))
	run.want(t, manyCustomers(n, "pro"), 0, ": 0 changed")
	run.want(t, manyCustomers(n, ""), 0, fmt.Sprintf(": %d changed", n))
	run.want(t, manyCustomers(n, ""), 0, ": 0 changed")
	for i, master := range s {
		id := identityOn(i)
		run.want(t, "id,plan\n"+id+",team\n", 0)
		master.wantRule(t, id, "30/month")
	}
}

func TestSyncThroughSentinel(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master := startSingleStore(t, withPlans(t, passwordArguments()...)...)[0]
	startReplicaOf(t, master.port)
	address, _ := startLoneSentinel(t, master.port, time.Minute)
	limiterStore{master}.addUser(t, shippedUsers(t)["sync"])
	url := fmt.Sprintf("redis://%s@%s?master_set=%s&sentinel_password=%s", appUser, address, monitored, sentinelPassword)
	syncRun{url: url, password: appPassword}.want(t, "id,plan\nacme,pro\n", 0, "1 changed")
	master.wantRule(t, "acme", "20/month")
}
