package storage

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/persistence"
)

func TestLoadSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, vfstest.NewDisk(1))
		f.set(0, "expires")
		time.Sleep(30 * time.Minute)
		f.set(0, "a")
		f.set(3, "b")
		f.must(f.Snapshots.AtOnce())
		f.disk.Crash()
		time.Sleep(40 * time.Minute)

		f = start(t, f.disk)
		f.wantKeys("0:a=20m0s 3:b=20m0s")
		got := f.Status().Snapshots
		if got.Found.Entries != 2 || got.Found.Expired != 1 || got.SavedChanges != f.Shards.ExactChanges() {
			t.Errorf("status %+v with %d changes", got, f.Shards.ExactChanges())
		}
	})
}

func TestLoadDataFromAheadOfTheClock(t *testing.T) {
	for accept, ahead := range map[string]time.Duration{"no": 24 * time.Hour, "yes": 0} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, vfstest.NewDisk(1))
			f.Clock.NotBefore(time.Now().Add(24 * time.Hour).UnixNano())
			f.set(0, "a")
			f.must(f.Snapshots.AtOnce())

			f = start(t, f.disk, "accept-machine-clock "+accept)
			if got := time.Duration(f.Clock.Now() - time.Now().UnixNano()); got != ahead {
				t.Errorf("accept-machine-clock %s: the clock is %v ahead, want %v", accept, got, ahead)
			}
			f.wantKeys("0:a=1h0m0s")
			f.wantLogged("The data is 24h0m0s ahead", 1)
		})
	}
}

func TestAbandonedLoad(t *testing.T) {
	errClosing := errors.New("shutting down")
	for _, line := range []string{"appendonly no", "appendonly yes"} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, vfstest.NewDisk(1), line)
			f.set(0, "a")
			f.must(f.Snapshots.AtOnce())
			f.must(f.CloseLog())

			f = newFixture(t, f.disk, line)
			f.Closing = func() error { return errClosing }
			if _, aof, err := f.Load(); aof != nil || !errors.Is(err, errClosing) {
				t.Errorf("%s: error %v; opened the AOF: %v", line, err, aof != nil)
			}
			if got := f.Status().Loading; !got.Active || !got.Began.Equal(time.Now()) || got.Done >= got.Total {
				t.Errorf("%s: status %+v", line, got)
			}
			start(t, f.disk, line).wantKeys("0:a=1h0m0s")
		})
	}
}

func TestStreamPlaceAfterLoad(t *testing.T) {
	type place = persistence.StreamPlace
	saved := place{ID: strings.Repeat("a", 40), Offset: 100, DB: 3, LeftOut: true}
	untouched := place{ID: "initial"}
	const replica, cluster, newID = "replicaof master.invalid 6379", "cluster-enabled yes", "a new ID"
	for _, row := range []struct {
		name, config     string
		followsInCluster bool
		want             place
		watched          []int64
	}{
		{"master", "", false, place{ID: newID, Offset: 100}, []int64{100}},
		{"master with an AOF", "appendonly yes", false, place{ID: newID, Offset: 200}, []int64{200}},
		{"replica", replica, false, saved, nil},
		{"replica with an AOF", replica + "\nappendonly yes", false, untouched, nil},
		{"master in a cluster", cluster, false, untouched, nil},
		{"replica in a cluster", cluster, true, saved, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, vfstest.NewDisk(1), "appendonly yes")
			f.place = saved
			f.must(f.Snapshots.AtOnce())
			f.Stream.SetRelayed(true)
			f.Stream.Relay(make([]byte, 200), 0)
			f.must(f.CloseLog())

			f = newFixture(t, f.disk, row.config)
			f.FollowsInCluster = func() bool { return row.followsInCluster }
			f.load()
			got := f.Stream.Place()
			if got.ID != saved.ID && len(got.ID) == len(saved.ID) {
				got.ID = newID
			}
			if got != row.want || !slices.Equal(f.watched, row.watched) {
				t.Errorf("%s: %+v, WatchRollback got %v; want %+v, %v", row.name, got, f.watched, row.want, row.watched)
			}
		})
	}
}
