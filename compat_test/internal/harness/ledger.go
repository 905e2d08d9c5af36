package harness

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/memledger"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// ForLedger returns the arguments of a server that a ledger can use, followed by more.
func ForLedger(t testing.TB, more ...string) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policies.conf")
	if err := os.WriteFile(path, []byte(memledger.Policies), 0o600); err != nil {
		t.Fatal(err)
	}
	return append([]string{"--policy-file", path}, more...)
}

// OpenLedger returns a ledger whose callers of all kinds have made some calls.
func OpenLedger(t testing.TB, p *Process, prefix string, nameBytes int) *memledger.Ledger {
	t.Helper()
	seed := testenv.Seed()
	t.Log("seed", seed)
	l := memledger.New(t, p.Conn(), memledger.Options{Seed: seed, Prefix: prefix, NameBytes: nameBytes, Now: time.Now()})
	l.Open(10)
	l.Call(200)
	return l
}

// Conn is Dial for a test that reads replies. It waits until the server has loaded its keys.
func (p *Process) Conn() *respclient.Conn {
	p.T.Helper()
	client := GoRedis(p.T, p, nil)
	Eventually(p.T, "the keys are loaded", 5*Patience, func() bool { return client.DBSize(p.T.Context()).Err() == nil })
	return respclient.New(p.Dial())
}

// AwaitReplica waits until a replica has all that its master had when it was called.
func AwaitReplica(t testing.TB, master, replica *Process) {
	t.Helper()
	offset, client := InfoNumber(t, GoRedis(t, master, nil), "master_repl_offset"), GoRedis(t, replica, nil)
	WaitFor(t, "the replica has caught up", func() bool {
		isUp := client.InfoMap(t.Context(), "replication").Item("Replication", "master_link_status") == "up"
		return isUp && InfoNumber(t, client, "slave_repl_offset") >= offset
	})
}
