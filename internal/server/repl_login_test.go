package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// awaitLoginVerdict has a replica open new connections to its master until it reports that they are refused, or that they are not.
// The keys arrive before the link counts as up, and the replica's own exchange can overwrite a verdict with an older one.
func awaitLoginVerdict(t *testing.T, replica *Server, isRefused bool) {
	t.Helper()
	link := replica.status().link
	eventually(t, "the link is up", link.IsUp)
	eventually(t, fmt.Sprint("the replica reports a refused login: ", isRefused), func() bool {
		replica.exchangeProfiles(replica.health.Profile())
		return link.RefusesLogin() == isRefused
	})
}

// expectLoginIsFine has a replica open a new connection to its master, and fails if either sees a fault in that.
func expectLoginIsFine(t *testing.T, replica *Server, master *client) {
	t.Helper()
	awaitLoginVerdict(t, replica, false)
	if stats := master.run("INFO errorstats"); strings.Contains(stats, "errorstat_ERR") || strings.Contains(stats, "errorstat_WRONGPASS") {
		t.Errorf("the master has refused a login: %s", stats)
	}
}

func TestReplicaLogsInWithItsOwnPassword(t *testing.T) {
	parallel(t)
	master := startServer(t, nil)
	replica := startServer(t, nil)
	m, r := dial(t, master), dial(t, replica)
	r.expect("CONFIG SET requirepass first", "OK")
	r.expect("AUTH first", "OK")

	r.expect("REPLICAOF "+strings.Replace(address(master), ":", " ", 1), "OK")
	m.expect("SET k 1", "OK")
	eventually(t, "it follows a master without a password", func() bool { return r.run("EXISTS k") == "1" })
	expectLoginIsFine(t, replica, m)

	m.expect("CONFIG SET requirepass first", "OK")
	m.expect("AUTH first", "OK")
	expectLoginIsFine(t, replica, m)

	m.expect("CONFIG SET requirepass second", "OK")
	awaitLoginVerdict(t, replica, true)
	r.expect("CONFIG SET requirepass second", "OK")
	m.expect("CLIENT KILL TYPE replica", "1")
	m.expect("DEL k", "1")
	eventually(t, "it connects again with the new password", func() bool { return r.run("EXISTS k") == "0" })
}

// TestOwnPasswordIsNoMasterAuth: a copy in masterauth would outlive a change of requirepass.
func TestOwnPasswordIsNoMasterAuth(t *testing.T) {
	parallel(t)
	path := filepath.Join(t.TempDir(), "main.conf")
	if err := os.WriteFile(path, []byte("requirepass own\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	dialogue{{"AUTH own", "OK"}, {"CONFIG GET masterauth", `["masterauth" ""]`}, {"CONFIG REWRITE", "OK"}}.run(t, startWithConf(t, path))
	if content, err := os.ReadFile(path); err != nil || strings.Contains(string(content), "masterauth") {
		t.Errorf("CONFIG REWRITE wrote a masterauth: %v\n%s", err, content)
	}
}
