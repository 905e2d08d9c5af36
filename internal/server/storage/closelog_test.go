package storage

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/persistence"
)

func (f *fixture) wantCompact(want bool) {
	f.t.Helper()
	if got := persistence.IsCompact(logPlace(f.Config(), f.Store)); got != want {
		f.t.Errorf("the AOF is compact: %t, want %t", got, want)
	}
}

func TestStopLeavesOnlyABase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1), "appendonly yes")
		f.set(0, "long")
		f.Shards.SetMinTTL(5 * time.Second)
		skipped := f.Shards.Key(0, []byte("skipped"))
		f.must(f.Shards.EngineOf(skipped).Throttle(&skipped, &gcra.Limit{Count: 1, Period: 1}, 1, &gcra.Decision{}))
		f.Stream.Restart(replication.History{ID: "another", Offset: 1234})
		f.wantCompact(true)
		f.must(f.CloseLog())
		f.wantCompact(false)
		f = start(t, f.disk, "appendonly yes")
		f.wantKeys("0:long=1h0m0s 0:skipped=1s")
		if len(f.watched) != 1 || f.watched[0] != 1234 {
			t.Errorf("the offsets %d were loaded", f.watched)
		}
	})
}

func TestStopOnAFullDiskKeepsTheAOF(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1), "appendonly yes")
		f.set(0, "k")
		f.AOF().Flush()
		f.disk.SetCapacity(0)
		f.must(f.CloseLog())
		f.wantLogged("Redis and earlier releases cannot", 1)
		f.wantCompact(true)
		f = start(t, f.disk, "appendonly yes")
		f.wantKeys("0:k=1h0m0s")
	})
}

func TestStopConvertsAnAOFThatWasTurnedOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1), "appendonly yes", "save 3600 1")
		f.set(0, "before")
		off := *f.Config()
		off.AppendOnly = false
		f.must(f.ApplyAppendOnly(&off))
		f.Config().AppendOnly = false
		f.set(0, "after")
		f.must(f.CloseLog())
		f.wantCompact(false)
		start(t, f.disk, "appendonly yes").wantKeys("0:after=1h0m0s 0:before=1h0m0s")
	})
}
