package upgrade

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/restore"
	"github.com/cellserver/cellserver/internal/storeconn"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// restore sends the snapshot in dir to the server, twice, since repeating must be safe.
func (c *client) restore(dir string) {
	c.t.Helper()
	connect := func(db int) (rueidis.Client, error) {
		return storeconn.Target{Network: "tcp", Addrs: []string{"127.0.0.1:" + c.port}, DB: db}.Open("", nil)
	}
	for range 2 {
		file, err := os.Open(filepath.Join(dir, "dump.rdb"))
		check(c.t, err)
		defer file.Close()
		check(c.t, restore.Run(connect, []*os.File{file}, io.Discard, fstest.MapFS{}))
	}
}

func TestRestoredRDB(t *testing.T) {
	t.Parallel()
	eachRelease(t, "rdb", func(t *testing.T, release string) {
		dir, want := fixture(t, release, "rdb")
		c := start(t, t.TempDir(), testenv.FreePort(t), "--shards", "3")
		c.restore(dir)
		compare(t, c.databases(), want)
	})
}

// TestRestoredPolicies decides on a replica of the server that got the keys.
func TestRestoredPolicies(t *testing.T) {
	t.Parallel()
	for name, verify := range map[string]func(c *client, release string){
		"policies": func(c *client, _ string) { c.checkPolicies() },
		"billing":  func(c *client, _ string) { c.checkBilling() },
		"resets":   func(c *client, _ string) { c.checkResets() },
		"tickets":  (*client).checkTicketsOf,
	} {
		eachRelease(t, name, func(t *testing.T, release string) {
			dir, _ := fixture(t, release, name)
			policies, err := os.ReadFile(filepath.Join(dir, "policies.conf"))
			check(t, err)
			masterDir := dirWithPolicies(t, string(policies))
			if name != "policies" {
				// Recording began at billingTime and took a moment, and a restore sets no clock.
				setClockTo(t, masterDir, billingTime.Add(time.Minute))
			}
			master := start(t, masterDir, testenv.FreePort(t), strings.Fields(policyArgs)...)
			c := start(t, dirWithPolicies(t, string(policies)), testenv.FreePort(t), strings.Fields(policyArgs+" --replicaof 127.0.0.1 "+master.port)...)
			master.await("state=online", "INFO")
			master.restore(dir)
			c.do("REPLICAOF", "NO", "ONE")
			verify(c, release)
		})
	}
}
