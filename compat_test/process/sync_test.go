package process_test

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// withPlans adds a policy file to a server's arguments.
func withPlans(t testing.TB, arguments ...string) []string {
	path := filepath.Join(t.TempDir(), "policies.conf")
	if err := os.WriteFile(path, []byte("api month 10/month\napi:pro month 20/month\napi:team month 30/month\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return append(arguments, "--policy-file", path)
}

// wantRule checks the rule that applies to a customer.
func wantRule(t *testing.T, n *harness.StoreNode, id, rule string) {
	t.Helper()
	if got := n.Do(t, "CL.CHECK", id, "api", 0); !strings.Contains(got, " "+rule+" ") {
		t.Errorf("%s gets %s, want %s", id, got, rule)
	}
}

func TestSync(t *testing.T) {
	t.Parallel()
	testenv.AvoidMidnight(t, "Europe/Berlin")
	n := harness.StartSingleStore(t, withPlans(t)...)[0]
	run, dry := harness.SyncRun{URL: n.URL()}, harness.SyncRun{URL: n.URL(), Flags: []string{"--dry-run"}}
	trialEnd := time.Now().Add(time.Hour).Unix()
	for _, id := range []string{"left", "trial", "bought", "unnamed"} {
		n.Do(t, "CL.ASSIGN", id, "PLAN", "pro")
		n.Do(t, "CL.ASSIGN", id, "CYCLE", "9")
	}
	n.Do(t, "CL.UNASSIGN", "bought", "PLAN")
	for _, id := range []string{"trial", "bought"} {
		n.Do(t, "CL.ASSIGN", id, "PLAN", "team", "EXAT", trialEnd)
	}
	changes := func() string {
		_, rest, _ := strings.Cut(n.Do(t, "INFO", "persistence"), "rdb_changes_since_last_save:")
		return strings.Fields(rest)[0]
	}
	const file = "ID;Plan;Cycle\r\nnew;Pro;15@Europe/Berlin\r\nfirst;;01@UTC\r\nleft;;\r\ntrial;;9\r\nbought;pro;9\r\nfree;;\r\n"

	before := changes()
	run.Want(t, file+"late;gold;\r\n", 1, `line 8: the server has no plan "gold"`, "nothing was changed")
	dry.Want(t, file, 0, `"new": cycle (none) -> 15@Europe/Berlin`, `"trial": plan pro -> (none)`, "5 to change, 1 unchanged")
	if changes() != before {
		t.Fatal("a faulty file or a dry run has changed something")
	}

	run.Want(t, file, 0, "6 customers (plan, cycle): 5 changed, 1 unchanged, 0 refused\n")
	for id, rule := range map[string]string{
		"new": "20/month:15@Europe/Berlin", "left": "10/month", "trial": "30/month:9", "bought": "30/month:9", "unnamed": "20/month:9",
	} {
		wantRule(t, n, id, rule)
	}
	if usage := n.Do(t, "CL.USAGE", "trial"); !strings.Contains(usage, fmt.Sprint(trialEnd)) {
		t.Errorf("the trial has another end: %s", usage)
	}
	before = changes()
	run.Want(t, file, 0, "0 changed, 6 unchanged")
	if changes() != before {
		t.Error("a repeated sync has written something")
	}

	for id, rule := range map[string]string{"trial": "10/month:9", "bought": "20/month:9"} {
		n.Do(t, "CL.ASSIGN", id, "PLAN", "team", "EXAT", 1) // the trial ends
		wantRule(t, n, id, rule)
	}
	run.Want(t, "id,plan\nnew,team\n", 0, "(plan): 1 changed")
	wantRule(t, n, "new", "30/month:15@Europe/Berlin")
	run.Want(t, "id,cycle\nnew,\n", 0, "(cycle): 1 changed")
	wantRule(t, n, "new", "30/month")
}

func TestSyncRefusals(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	arguments := withPlans(t)
	n := harness.StartSingleStore(t, arguments...)[0]
	n.Do(t, "ACL", "SETUSER", "sync", "on", ">secret", "~a*", "+@all")
	run := harness.SyncRun{URL: "redis://sync@" + n.Address, Password: "secret"}
	harness.SyncRun{URL: run.URL, Password: "wrong"}.Want(t, "id,plan\n", 1, "cannot connect", "WRONGPASS")
	run.Want(t, "id,plan\nb,pro\na,pro\n", 1, `line 2: "b" was refused: NOPERM`, "1 changed, 0 unchanged, 1 refused")
	wantRule(t, n, "a", "20/month")

	// A trial stays even if its plan has left the file.
	n.Do(t, "CL.ASSIGN", "a", "PLAN", "team", "EX", 3600)
	if err := os.WriteFile(arguments[1], []byte("api month 10/month\napi:pro month 20/month\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.Do(t, "CL.POLICY", "LOAD")
	run.Want(t, "id,plan\na,\n", 0, "1 changed")
	if usage := n.Do(t, "CL.USAGE", "a"); !strings.Contains(usage, "team") || strings.Contains(usage, "pro") {
		t.Errorf("want only the trial: %s", usage)
	}

	n.Do(t, "ACL", "SETUSER", "sync", "-cl.assign")
	run.Want(t, "id,plan\nab,pro\n", 1, "broke off", "cl.assign")
	replica := harness.StartSingleStore(t, withPlans(t, "--replicaof", fmt.Sprint("127.0.0.1 ", n.Port))...)[0]
	replica.Await(t, "master_link_status:up", "INFO", "replication")
	harness.SyncRun{URL: replica.URL()}.Want(t, "id,plan\nab,pro\n", 1, "give the URL of the master")
	harness.SyncRun{URL: harness.StartSingleStore(t).URL()}.Want(t, "id,plan\n", 1, "--policy-file")
}

// TestSyncClusterOverTLS has a client certificate, and the shipped rights.
func TestSyncClusterOverTLS(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	files := harness.MakeCertificates(t)
	identity, identityFile := harness.MakeClientCertificate(t)
	key, err := x509.MarshalPKCS8PrivateKey(identity.PrivateKey)
	keyFile := filepath.Join(t.TempDir(), "client.key")
	if err != nil || os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600) != nil {
		t.Fatal("cannot write the key: ", err)
	}
	s, address := harness.StartTLSStore(t, harness.ClusterMasters, withPlans(t, append(harness.PasswordArguments(),
		"--tls-cert-file", files.Certificate, "--tls-key-file", files.Key, "--tls-ca-cert-file", identityFile)...))
	s.AddUser(t, harness.ShippedUsers(t)["sync"])
	run := harness.SyncRun{URL: "rediss://" + harness.AppUser + "@" + address, Password: harness.AppPassword}
	run.Want(t, "id,plan\n", 1, "certificate")

	run.Flags = []string{"--cacert", files.Authority, "--cert", identityFile, "--key", keyFile}
	n := testenv.Size(2000, 100_000)
	run.Want(t, harness.ManyCustomers(n, "pro"), 0, fmt.Sprintf(": %d changed", n))
	run.Want(t, harness.ManyCustomers(n, "pro"), 0, ": 0 changed")
	run.Flags = append(run.Flags, "--max-changes", fmt.Sprint(n))
	run.Want(t, harness.ManyCustomers(n, ""), 0, fmt.Sprintf(": %d changed", n))
	run.Want(t, harness.ManyCustomers(n, ""), 0, ": 0 changed")
	for i, master := range s {
		id := harness.IdentityOn(i)
		run.Want(t, "id,plan\n"+id+",team\n", 0)
		wantRule(t, master, id, "30/month")
	}
}

func TestSyncThroughSentinel(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master := harness.StartSingleStore(t, withPlans(t, harness.PasswordArguments()...)...)[0]
	harness.StartReplicaOf(t, master.Port)
	address, _ := harness.StartLoneSentinel(t, master.Port, time.Minute)
	harness.Store{master}.AddUser(t, harness.ShippedUsers(t)["sync"])
	url := fmt.Sprintf("redis://%s@%s?master_set=%s&sentinel_password=%s", harness.AppUser, address, harness.Monitored, harness.SentinelPassword)
	harness.SyncRun{URL: url, Password: harness.AppPassword}.Want(t, "id,plan\nacme,pro\n", 0, "1 changed")
	wantRule(t, master, "acme", "20/month")
}
