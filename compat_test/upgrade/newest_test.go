package upgrade

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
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

// What a release has left opens with the same keys under every setting, and after each change of it.
func TestAppendonlyDoesNotChangeWhatIsLoaded(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"killed", "killed-after-restart", "snapshot-with-aof", "snapshot-after-aof"} {
		eachRelease(t, name, func(t *testing.T, release string) {
			dir, want := fixture(t, release, name)
			for _, setting := range []string{"no", "yes", "no"} {
				t.Run(setting, func(t *testing.T) {
					compare(t, start(t, dir, testenv.FreePort(t), "--appendonly", setting).databases(), want)
				})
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

// dirOfRedis returns a copy of what a Redis has on disk after the commands, as kill -9 would leave it.
func dirOfRedis(t *testing.T, appendonly string, commands ...string) string {
	own, dir := t.TempDir(), t.TempDir()
	redis := realredis.Start(t, "--dir", own, "--save", "", "--appendonly", appendonly, "--appendfsync", "always")
	_, port, _ := strings.Cut(redis.Address, ":")
	number, err := strconv.Atoi(port)
	check(t, err)
	connect(t, number).script(commands...)
	check(t, os.CopyFS(dir, os.DirFS(own)))
	return dir
}

// Redis records neither when it last wrote to its AOF, nor whether that was on when it took a snapshot.
func TestFilesOfRedis(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ commands, settings string }{
		{"SET n 2,INCR n,SAVE", "no yes unset"},
		{"SET n 1,SET other 1,SAVE,DEL other,INCRBY n 2", "no yes unset"},
		{"SET n 1,CONFIG SET appendonly no,SET n 3,SAVE", "no unset"},
	} {
		for setting := range strings.FieldsSeq(row.settings) {
			t.Run(row.commands+"/"+setting, func(t *testing.T) {
				dir := dirOfRedis(t, "yes", strings.Split(row.commands, ",")...)
				args := []string{"--appendonly", setting}
				if setting == "unset" {
					args = nil
				}
				for _, want := range []string{"4", "5"} {
					t.Run(want, func(t *testing.T) {
						if got := start(t, dir, testenv.FreePort(t), args...).do("INCR", "n").Text; got != want {
							t.Errorf("INCR gives %s, want %s", got, want)
						}
					})
				}
			})
		}
	}
}

func TestSnapshotOfRedisBesideOurAOF(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	t.Run("ours", func(t *testing.T) { start(t, dir, testenv.FreePort(t)).script("SET a 1") })
	check(t, os.Rename(filepath.Join(dirOfRedis(t, "no", "SET b 1", "SAVE"), "dump.rdb"), filepath.Join(dir, "dump.rdb")))
	c := config.Default()
	check(t, c.Load([]string{"--dir", dir, "--port", strconv.Itoa(testenv.FreePort(t)), "--bind", "127.0.0.1", "--logfile", "log"}, nil))
	s, err := server.New(c)
	check(t, err)
	defer time.AfterFunc(timeout, func() { _ = s.Shutdown(t.Context()) }).Stop()
	if err := s.Serve(); err == nil || !strings.Contains(err.Error(), "cellserver restore") {
		t.Errorf("the server ends with %v, want a refusal", err)
	}
}
