package upgrade

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func hasUnloadedSnapshot(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "dump.rdb.unloaded"))
	return err == nil
}

// These fixtures have a snapshot that was taken after the AOF's last write, with the same keys.
func TestSnapshotBesideOldAOFIsNoConflict(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"policies", "billing", "tickets"} {
		eachRelease(t, name, func(t *testing.T, release string) {
			dir, _ := fixture(t, release, name)
			start(t, dir, testenv.FreePort(t), "--appendonly", "yes", "--shards", "3")
			if hasUnloadedSnapshot(dir) {
				t.Errorf("the snapshot of %s was taken for newer data", name)
			}
		})
	}
}

// Only the snapshot's record of its AOF tells a start which file to load, and whether the AOF was on.
func TestSnapshotThatNamesItsAOF(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{"snapshot-with-aof": nil, "snapshot-after-aof": {"--appendonly", "yes"}} {
		eachRelease(t, name, func(t *testing.T, release string) {
			dir, want := fixture(t, release, name)
			c := start(t, dir, testenv.FreePort(t), args...)
			compare(t, c.databases(), want)
			containsAll(t, c.directives(), []string{`appendonly "yes"`})
			if hasUnloadedSnapshot(dir) {
				t.Errorf("%s was taken for a conflict", name)
			}
		})
	}
}

// 0.6.0 ignores the AOF if appendonly is not set, and so leaves two files with different keys.
func TestFilesAfterOldServerForgotItsAOF(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	binary, dir := oldrelease.Server(t, "8be4364"), t.TempDir()
	t.Run("with the AOF", func(t *testing.T) { startBinary(t, binary, dir, "--appendonly yes").script("SET a 1") })
	t.Run("without", func(t *testing.T) { startBinary(t, binary, dir, "").script("SET b 1", "SAVE") })
	t.Run("upgraded", func(t *testing.T) {
		c := start(t, dir, testenv.FreePort(t), "--appendonly", "yes")
		c.script("SAVE")
		kept := t.TempDir()
		check(t, os.Rename(filepath.Join(dir, "dump.rdb.unloaded"), filepath.Join(kept, "dump.rdb")))
		c.restore(kept)
		if got := c.do("EXISTS", "a", "b").Text; got != "2" {
			t.Errorf("after the restore, %s of the 2 keys are there", got)
		}
	})
}
