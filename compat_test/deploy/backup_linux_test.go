package deploy_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// backupSteps returns the steps of a procedure on the page about backups, as one script.
func backupSteps(t *testing.T, heading string, steps int) string {
	t.Helper()
	return strings.Join(harness.CodeBlocks(t, "operate/backup.md", heading, steps), "")
}

// backUp backs up the cluster of the node at an address, and returns the directory.
func (f *fleet) backUp(address string) (backup string) {
	f.t.Helper()
	backup = filepath.Join(f.t.TempDir(), "backup")
	f.run(backupSteps(f.t, "Several masters", 1), "NODE="+address, "BACKUP="+backup)
	return backup
}

func (f *fleet) importBackup(backup string) {
	f.t.Helper()
	f.run(backupSteps(f.t, "Restoring", 1), "NODE="+f.nodes[0].Address, "BACKUP="+backup)
}

// testRestores restores a backup into a new cluster. Its keys had admitted so many calls.
func testRestores(t *testing.T, backup string, admitted [fleetKeys]int) {
	f := newFleet(t)
	f.admitted = admitted
	masters := f.create(0, passwordLines)
	f.addReplica(f.addNode(t.TempDir(), passwordLines), masters[0])
	f.awaitRoles(3, 1)
	f.importBackup(backup)
	f.rollingRestart() // the replica and the AOFs must have the keys too
	f.awaitRoles(3, 1)
	f.wantExact()
}

// TestRunbookBackup restores beside the original cluster, which must not be affected.
func TestRunbookBackup(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	masters := f.create(1, passwordLines)
	f.spend()
	testRestores(t, f.backUp(masters[0].Address), f.admitted)

	// The recipe for one master, taken from a master or its replica, into a single server.
	single, backup := newFleet(t), t.TempDir()
	for i, n := range []*managedNode{masters[0].replica(), masters[1], masters[2]} {
		f.run(backupSteps(t, "One master", 1), "NODE="+n.Address, fmt.Sprintf("FILE=%s/%d.rdb", backup, i))
	}
	single.add(t.TempDir(), "--requirepass", f.password)
	single.importBackup(backup)
	single.admitted = f.admitted
	single.wantExact()

	f.awaitRoles(3, 3)
	f.wantExact()
}

// TestRunbookFromRedisCluster moves limits, stored as redis-cell stores them, from among other keys.
func TestRunbookFromRedisCluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f, ctx := newFleet(t), t.Context()
	var addresses []string
	for range 3 {
		addresses = append(addresses, realredis.Start(t, "--cluster-enabled", "yes",
			"--requirepass", f.password, "--repl-diskless-sync-delay", "0").Address)
	}
	f.join(addresses, 0)
	old := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses, Password: f.password})
	defer old.Close()
	for key := range fleetKeys {
		f.admitted[key] = 1 + key%fleetLimit
		tat := time.Now().Add(time.Duration(f.admitted[key]) * time.Hour)
		harness.WaitFor(t, "Redis stores the keys", func() bool {
			return old.Do(ctx, "SET", fleetKey(key), tat.UnixNano(), "PXAT", tat.UnixMilli()).Err() == nil &&
				old.HSet(ctx, fmt.Sprint("profile:", key), "name", "x").Err() == nil
		})
	}
	testRestores(t, f.backUp(addresses[0]), f.admitted)
	if left, err := old.DBSize(ctx).Result(); left != 2*fleetKeys {
		t.Errorf("Redis has %d keys left, want %d: %v", left, 2*fleetKeys, err)
	}
}
