package storage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/script"
	"github.com/cellserver/cellserver/internal/server/scriptstore"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/persistence"
)

var errDisk = errors.New("the disk is broken")

// A fixture is a store with two shards, a disk in memory and no loops. Tests use it in a synctest
// bubble, so all times are exact.
type fixture struct {
	*Store
	t       *testing.T
	disk    *vfstest.Disk
	logged  func() string
	place   persistence.StreamPlace // what SnapshotPlace returns
	watched []int64                 // what WatchRollback has got

	usedBytes int64
}

func newFixture(t *testing.T, disk *vfstest.Disk, lines ...string) *fixture {
	var shardUse sync.Mutex
	// A bubble begins in 2000, and files take no number that small for a TAT.
	time.Sleep(time.Until(time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)))
	c := unittest.Config(t, append([]string{`save ""`}, lines...)...)
	c.Dir = "."
	log, logged := unittest.Log(t)
	no := func() bool { return false }
	f := &fixture{t: t, disk: disk, logged: logged}
	f.Store = New(Options{
		Disk: disk, Config: func() *config.Config { return c }, Log: log, Clock: unittest.Clock(),
		Shards: shard.New(2).ForPolicies(), Stream: replication.NewStream(replication.History{ID: "initial"}, 1<<10),

		Scripts: &scriptstore.Store{Cache: script.New(script.Options{})},

		UsedBytes: func() int64 { return f.usedBytes },
		BetweenPasses: func(i int, encode func()) error {
			shardUse.Lock() // a snapshot and a rewrite can run at once
			defer shardUse.Unlock()
			return directly(i, encode)
		},
		AttachAOF: func(aof *persistence.Log) {
			for _, i := range f.Shards.All() {
				f.Shards.At(i).KeepIn(aof)
			}
		},
		StandBy: func(working, _ time.Duration) bool {
			select {
			case <-t.Context().Done():
				return false
			case <-time.After(working):
				return true
			}
		},
		Closing:   func() error { return nil },
		IsReplica: no, FollowsInCluster: no, RecordsOffset: no,
		RevisionOfFiles: func(loaded revision.Revision, _ bool) revision.Revision { return loaded },
		SnapshotPlace:   func() persistence.StreamPlace { return f.place },
		WatchRollback:   func(offset int64) { f.watched = append(f.watched, offset) },
	})
	f.BeginLoading()
	return f
}

// start returns a fixture that has loaded what is on the disk.
func start(t *testing.T, disk *vfstest.Disk, lines ...string) *fixture {
	t.Helper()
	f := newFixture(t, disk, lines...)
	f.load()
	return f
}

// load does what a server does after a start.
func (f *fixture) load() {
	f.t.Helper()
	f.must(f.tryLoad())
}

func (f *fixture) tryLoad() error {
	data, aof, err := f.Load()
	if err != nil {
		return err
	}
	for _, i := range f.Shards.All() {
		f.Shards.At(i).TakeOver(data)
	}
	f.Shards.Advance(f.Clock.Now())
	if aof != nil {
		f.AttachAOF(aof)
		err = f.UseAOF(aof)
	}
	f.SetLoading(false)
	return err
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// set gives a key a TAT that is an hour ahead.
func (f *fixture) set(db int, key string) {
	(&shard.Sink{Set: f.Shards}).Store(db, []byte(key), f.Clock.Now()+int64(time.Hour))
	f.Shards.HandOver(f.Clock.Now())
	for _, i := range f.Shards.All() {
		f.Shards.At(i).CountChanges()
	}
}

// wantKeys checks all keys. Each is "database:name=how far its TAT is ahead".
func (f *fixture) wantKeys(want string) {
	f.t.Helper()
	var keys []string
	for _, i := range f.Shards.All() {
		for db := range f.Config().Databases {
			enginetest.Each(f.Shards.At(i).Engine(), db, func(key []byte, v engine.Value) {
				keys = append(keys, fmt.Sprintf("%d:%s=%v", db, key, time.Duration(v.TATNanos-f.Clock.Now())))
			})
		}
	}
	slices.Sort(keys)
	if got := strings.Join(keys, " "); got != want {
		f.t.Errorf("keys %q, want %q", got, want)
	}
}

func (f *fixture) wantLogged(text string, times int) {
	f.t.Helper()
	if got := strings.Count(f.logged(), text); got != times {
		f.t.Errorf("%q is logged %d times, want %d:\n%s", text, got, times, f.logged())
	}
}

// breakDisk makes every operation fail, until FailWith(nil).
func (f *fixture) breakDisk() { f.disk.FailWith(func(vfstest.Operation) error { return errDisk }) }

// stall makes the next piece of a snapshot or AOF rewrite wait that long for its shard.
func (f *fixture) stall(wait time.Duration) {
	f.BetweenPasses = func(i int, encode func()) error {
		time.Sleep(wait)
		wait = 0
		return directly(i, encode)
	}
}

// rewriteNow makes a whole rewrite.
func (f *fixture) rewriteNow(aof *persistence.Log) error {
	rewrite, err := aof.Rewrite(f.logHeader())
	if err != nil {
		return err
	}
	return f.writeBase(aof, rewrite, directly)
}
