package compat_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
)

// backUp backs up the cluster of the node at an address, and returns the directory.
func (f *fleet) backUp(address string) (backup string) {
	f.t.Helper()
	backup = filepath.Join(f.t.TempDir(), "backup")
	f.run(codeBlocks(f.t, "operate/backup.md", "Backing up", 1)[0], "NODE="+address, "BACKUP="+backup)
	return backup
}

// restore starts a new cluster from a backup.
func (f *fleet) restore(backup string) {
	t := f.t
	t.Helper()
	realredis.Tool(t, "jq")
	steps := codeBlocks(t, "operate/backup.md", "Restoring into a new cluster", 4)
	files, err := filepath.Glob(filepath.Join(backup, "*.rdb"))
	if err != nil || len(files) == 0 {
		t.Fatal("no RDB files: ", err)
	}
	for _, file := range files {
		id, dir := strings.TrimSuffix(file[strings.LastIndex(file, "-")+1:], ".rdb"), t.TempDir()
		f.run(steps[0], "BACKUP="+backup, "ID="+id, "DIR="+dir)
		f.run(steps[1], "BACKUP="+backup, "ID="+id, "NEW="+f.addNode(dir, passwordLines).address)
	}
	node := "NODE=" + f.nodes[0].address
	for _, n := range f.nodes[1:] {
		f.run(steps[2], node, "NEW="+n.address)
	}
	f.run(steps[3], node)
}

func (f *fleet) importBackup(backup string) {
	f.t.Helper()
	f.run(codeBlocks(f.t, "operate/backup.md", "Restoring into a running cluster", 1)[0],
		"NODE="+f.nodes[0].address, "BACKUP="+backup, fmt.Sprint("PORT=", testenv.FreePort(f.t)))
}

// testRestores restores a backup in both ways. Its keys had admitted so many calls.
func testRestores(t *testing.T, backup string, admitted [fleetKeys]int) {
	t.Run("new cluster", func(t *testing.T) {
		f := newFleet(t)
		f.admitted = admitted
		f.restore(backup)
		f.addReplica(f.addNode(t.TempDir(), passwordLines), f.nodes[0])
		f.rollingRestart() // the replica and the AOFs must have the keys too
		f.awaitRoles(3, 1)
		f.wantExact()
	})
	t.Run("running cluster", func(t *testing.T) {
		f := newFleet(t)
		f.admitted = admitted
		f.create(0, passwordLines)
		f.importBackup(backup)
		f.wantExact()
	})
}

// TestRunbookBackup restores beside the original cluster, which must not be affected.
func TestRunbookBackup(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	masters := f.create(1, passwordLines)
	f.spend()
	f.moveSlot(masters[0], masters[1]) // nodes.json has another form for a single slot
	f.spend()
	testRestores(t, f.backUp(masters[0].address), f.admitted)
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
		waitFor(t, "Redis stores the keys", func() bool {
			return old.Do(ctx, "SET", fleetKey(key), tat.UnixNano(), "PXAT", tat.UnixMilli()).Err() == nil &&
				old.HSet(ctx, fmt.Sprint("profile:", key), "name", "x").Err() == nil
		})
	}
	testRestores(t, f.backUp(addresses[0]), f.admitted)
	if left, err := old.DBSize(ctx).Result(); left != 2*fleetKeys {
		t.Errorf("Redis has %d keys left, want %d: %v", left, 2*fleetKeys, err)
	}
}
