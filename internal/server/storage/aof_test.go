package storage

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

func TestNewAOFBeginsWithTheSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1))
		f.set(0, "a")
		f.must(f.Snapshots.AtOnce())

		f = start(t, f.disk, "appendonly yes")
		start(t, f.disk, "appendonly yes", "dbfilename none.rdb").wantKeys("0:a=1h0m0s")
		f.set(1, "b")
		f.must(f.CloseLog())
		f.disk.Crash()
		start(t, f.disk, "appendonly yes").wantKeys("0:a=1h0m0s 1:b=1h0m0s")
		start(t, f.disk, "appendonly no").wantKeys("0:a=1h0m0s")
	})
}

func TestAOFOnAndOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		on, off := unittest.Config(t, "appendonly yes"), unittest.Config(t, "appendonly no")
		on.Dir = "."
		f := newFixture(t, vfstest.NewDisk(1))
		refused := func(want string) {
			t.Helper()
			if err := f.ApplyAppendOnly(on); err == nil || err.Error() != want || f.AOF() != nil {
				t.Fatalf("error %v, want %q; the AOF is on: %v", err, want, f.AOF() != nil)
			}
		}
		refused("not while data is being loaded")
		f.load()
		f.breakDisk()
		refused("Unable to turn on AOF. Check server logs.")
		f.disk.FailWith(nil)

		want := func(after time.Duration, enabled, due bool, last, current int64) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if a := f.Status().AOF; a.Enabled != enabled || a.RewriteDue != due ||
				a.LastRewriteSeconds != last || a.CurrentRewriteSeconds != current {
				t.Errorf("status %+v, want %v, %v, %d, %d", a, enabled, due, last, current)
			}
		}
		time.Sleep(time.Minute)
		f.set(0, "before")
		f.stall(3 * time.Second)
		f.must(f.ApplyAppendOnly(on))
		go f.KeepLog()
		want(0, true, true, -1, -1)
		want(everyTick+2*time.Second, true, false, -1, 2)
		want(time.Minute-everyTick-2*time.Second, true, false, 3, -1)
		f.set(0, "on")
		f.Shards.HandOverRest()
		f.must(f.ApplyAppendOnly(off))
		want(0, false, false, 3, -1)
		f.set(0, "off")
		f.must(f.CloseLog())
		start(t, f.disk, "appendonly yes").wantKeys("0:before=59m0s 0:on=1h0m0s")
	})
}

func TestCloseLogWritesAMissingBase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1))
		f.set(0, "a")
		f.Config().AppendOnly = true
		f.must(f.ApplyAppendOnly(f.Config()))
		f.must(f.CloseLog())
		start(t, f.disk, "appendonly yes").wantKeys("0:a=1h0m0s")
	})
}

func TestAOFWriteError(t *testing.T) {
	for policy, refuses := range map[string]bool{"always": true, "everysec": false} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, vfstest.NewDisk(1), "appendonly yes", "appendfsync "+policy)
			f.disk.SetCapacity(0)
			f.set(0, "a")
			f.Shards.HandOverRest()
			go f.KeepLog()
			time.Sleep(10 * time.Second)
			synctest.Wait()
			err := f.DiskTrouble(f.Config())
			if (err != nil) != refuses || refuses && !strings.HasPrefix(err.Error(), "MISCONF ") {
				t.Errorf("%s: DiskTrouble returns %v", policy, err)
			}
			if f.Status().AOF.Err == nil || f.LogBufferBytes() == 0 {
				t.Errorf("%s: status %+v with %d bytes queued", policy, f.Status().AOF, f.LogBufferBytes())
			}

			f.disk.SetCapacity(-1)
			time.Sleep(10 * time.Second)
			synctest.Wait()
			f.must(f.DiskTrouble(f.Config()))
			f.wantLogged("Error writing to the AOF file", 1)
			f.wantLogged("AOF write error looks solved", 1)
			start(t, f.disk, "appendonly yes").wantKeys("0:a=59m40s")
		})
	}
}
