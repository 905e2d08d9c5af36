package storage

import (
	"bytes"
	"errors"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/persistence"
)

// wantSavedAfter checks that the next good snapshot is taken after exactly that long.
func (f *fixture) wantSavedAfter(wait time.Duration) {
	f.t.Helper()
	before := f.Snapshots.Status().Count
	for more, step := range []time.Duration{wait - 1, 1} {
		time.Sleep(step)
		synctest.Wait()
		if got := f.Snapshots.Status().Count - before; got != uint64(more) {
			f.t.Fatalf("%d snapshots with %d ns to go, want %d", got, 1-more, more)
		}
	}
}

func TestSavePointsAndRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1), "save 10 1 2 2")
		go f.Snapshots.ByPoints()
		f.set(0, "a")
		f.wantSavedAfter(10 * time.Second)
		f.set(0, "b")
		f.set(0, "c")
		f.wantSavedAfter(2 * time.Second)

		f.breakDisk()
		f.set(0, "d")
		time.Sleep(10 * time.Second)
		synctest.Wait()
		f.wantLogged("Background saving error", 1)
		f.disk.FailWith(nil)
		f.wantSavedAfter(5 * time.Second)

		time.Sleep(time.Minute) // without changes
		f.wantLogged("Saving...", 4)
	})
}

// TestFailedBGSAVEIsRetried: writes are refused meanwhile, so no save point would be reached.
func TestFailedBGSAVEIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1), "save 3600 1")
		go f.Snapshots.ByPoints()
		f.breakDisk()
		f.must(f.Snapshots.Background(0))
		synctest.Wait()
		f.disk.FailWith(nil)
		f.wantSavedAfter(5 * time.Second)
	})
}

func TestBackgroundSnapshotStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1))
		started := time.Now()
		time.Sleep(time.Second)
		began := time.Now()
		f.stall(3 * time.Second)
		f.must(f.Snapshots.Background(7))
		want := SnapshotStatus{Running: true, Began: began, Took: -1, Saved: started}
		if got := f.Status().Snapshots; !reflect.DeepEqual(got, want) {
			t.Errorf("while it runs: %+v, want %+v", got, want)
		}
		if a, b := f.Snapshots.Background(8), f.Snapshots.AtOnce(); a != ErrSaving || b != ErrSaving {
			t.Errorf("a second snapshot: %v in the background, %v at once", a, b)
		}
		time.Sleep(time.Minute)
		want = SnapshotStatus{Began: began, Took: 3 * time.Second, Saved: began, SavedChanges: 7, Count: 1}
		if got := f.Status().Snapshots; !reflect.DeepEqual(got, want) {
			t.Errorf("afterwards: %+v, want %+v", got, want)
		}
	})
}

func TestSnapshotStartsOverAfterSwapDB(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1))
		f.set(0, "a")
		pieces := 0
		f.BetweenPasses = func(i int, encode func()) error {
			if pieces++; pieces == 3 {
				f.Shards.Swap(0, 1)
			}
			return directly(i, encode)
		}
		f.must(f.Snapshots.Background(1))
		synctest.Wait()
		start(t, f.disk).wantKeys("1:a=1h0m0s")
	})
}

func TestInterruptedSnapshotLeavesTheOldFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1))
		f.set(0, "old")
		f.must(f.Snapshots.AtOnce())
		f.set(0, "new")
		f.BetweenPasses = func(i int, encode func()) error {
			if i == 1 {
				return errors.New("the loops have ended")
			}
			return directly(i, encode)
		}
		f.must(f.Snapshots.Background(2))
		synctest.Wait()
		if got := f.Snapshots.Status(); !got.Failed || got.Count != 1 || got.SavedChanges != 1 {
			t.Errorf("status %+v", got)
		}
		if names, _ := f.disk.List("."); !slices.Equal(names, []string{"dump.rdb"}) {
			t.Errorf("files %q", names)
		}
		start(t, f.disk).wantKeys("0:old=1h0m0s")
	})
}

func TestFailedBackgroundSnapshotRefusesChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1), "save 10 1")
		want := func(when string, want error, lines ...string) {
			t.Helper()
			if got := f.DiskTrouble(unittest.Config(t, lines...)); got != want {
				t.Errorf("%s: %v, want %v", when, got, want)
			}
		}
		f.breakDisk()
		if err := f.Snapshots.AtEnd(); !errors.Is(err, errDisk) {
			t.Errorf("AtEnd: %v", err)
		}
		const stop = "stop-writes-on-bgsave-error yes"
		want("after a failure in the foreground", nil, "save 10 1", stop)
		f.must(f.Snapshots.Background(0))
		synctest.Wait()
		want("after a failure in the background", errSnapshotBroken, "save 10 1", stop)
		want("without save points", nil, `save ""`, stop)
		want("by default", nil, "save 10 1")
		want("if told to go on", nil, "save 10 1", "stop-writes-on-bgsave-error no")
		f.disk.FailWith(nil)
		f.must(f.Snapshots.AtOnce())
		want("after a good snapshot", nil, "save 10 1", stop)
	})
}

func TestAtEnd(t *testing.T) {
	saved := func(f *fixture) { f.must(f.Snapshots.AtOnce()) }
	for _, row := range []struct {
		name, config string
		before       func(f *fixture)
		snapshots    uint64 // in all
	}{
		{"no save points", "", func(*fixture) {}, 0},
		{"save points", "save 10 1", func(*fixture) {}, 1},
		{"SHUTDOWN SAVE", "", func(f *fixture) { f.Snapshots.SaveAtEnd(true) }, 1},
		{"SHUTDOWN NOSAVE", "save 10 1", func(f *fixture) { f.Snapshots.SaveAtEnd(false) }, 0},
		{"up to date", "save 10 1", func(f *fixture) { f.place.Offset = 5; saved(f) }, 1},
		{"a change since", "save 10 1", func(f *fixture) { saved(f); f.set(0, "a") }, 2},
		{"a master's offset has grown", "save 10 1", func(f *fixture) { saved(f); f.place.Offset++ }, 2},
		{"a replica's offset has grown", "save 10 1", func(f *fixture) {
			f.IsReplica = func() bool { return true }
			saved(f)
			f.place.Offset++
		}, 1},
		{"waits for a running snapshot", "save 10 1", func(f *fixture) {
			f.set(0, "a")
			f.stall(10 * time.Millisecond)
			f.must(f.Snapshots.Background(0))
		}, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, vfstest.NewDisk(1), row.config)
			row.before(f)
			err := f.Snapshots.AtEnd()
			if got := f.Snapshots.Status().Count; err != nil || got != row.snapshots {
				t.Errorf("%s: %d snapshots, want %d; error %v", row.name, got, row.snapshots, err)
			}
		})
	}
}

// TestSnapshotDuringIncrements is no basis for a partial resync, which would count them twice.
func TestSnapshotDuringIncrements(t *testing.T) {
	for command, resumes := range map[string]bool{"SET k 1": true, "INCRBY k 1": false} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, vfstest.NewDisk(1))
			f.place = persistence.StreamPlace{ID: strings.Repeat("1", 40), Offset: 100}
			master := persistence.NewApplier(1, &shard.Sink{Set: f.Shards}, func(persistence.Event) error { return nil })
			master.Shadow = f.Stream.Shadow()
			f.must(f.Snapshots.write(0, func(_ int, encode func()) error {
				encode()
				return master.Apply(bytes.Fields([]byte(command)), persistence.Times{})
			}))
			path := filepath.Join(f.Config().Dir, f.Config().DBFilename)
			loaded, err := persistence.LoadSnapshot(f.disk, path, persistence.LoadOptions{Databases: 1}, persistence.Discard(func([]byte) bool { return true }))
			if f.must(err); (loaded.Stream == f.place) != resumes {
				t.Errorf("during %s: the snapshot is at %+v", command, loaded.Stream)
			}
		})
	}
}

func TestUnwritableFolderFailsFromTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1), "save 3600 1")
		c := f.Config()
		f.breakDisk()
		f.Snapshots.TryOut(c)
		if !f.Status().Snapshots.Failed || !f.IsFailing(c) || f.SnapshotTrouble(c) == nil {
			t.Error("the disk does not count as failing")
		}
		f.must(f.DiskTrouble(c)) // decisions go on
		go f.Snapshots.ByPoints()
		f.disk.FailWith(nil)
		f.wantSavedAfter(saveRetry)
		f.must(f.SnapshotTrouble(c))
	})
}
