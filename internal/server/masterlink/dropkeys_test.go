package masterlink

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/persistence"
)

func TestDropKeys(t *testing.T) {
	errReads := errors.New("clients still read")
	for _, row := range []struct {
		name     string
		endReads func(f *fixture) error
		want     error
		keys     []string
	}{
		{"dropped", func(*fixture) error { return nil }, nil, nil},
		{"endReads fails", func(*fixture) error { return errReads }, errReads, []string{"0:old"}},
		{"replaced meanwhile", func(f *fixture) error { f.replaced = true; return nil }, ErrReplaced, []string{"0:old"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := newFixture(t)
			err := f.DropKeys(f.link, func() error {
				if h := f.Stream.History(); h.ID == ownID || h.Offset != 0 || !f.KeysDropped() {
					t.Errorf("before endReads: history %+v, KeysDropped %v", h, f.KeysDropped())
				}
				f.wantKeys("0:old")
				f.record("endReads")
				return row.endReads(f)
			})
			if err != row.want {
				t.Errorf("error %v, want %v", err, row.want)
			}
			f.wantCalls("Play false", "CutReplicas", "endReads")
			f.wantKeys(row.keys...)
			if f.Promote(); f.KeysDropped() {
				t.Error("KeysDropped after Promote")
			}
		})
	}
}

func TestReplacedLinkDropsNoKeys(t *testing.T) {
	f := newFixture(t)
	f.replaced = true
	err := f.DropKeys(f.link, func() error { f.record("endReads"); return nil })
	if err != ErrReplaced || f.KeysDropped() {
		t.Errorf("error %v, KeysDropped %v", err, f.KeysDropped())
	}
	f.wantCalls()
	f.wantKeys("0:old")
}

func TestDroppedKeysTakeAFullResync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.resume()
		f.conn.Close()
		synctest.Wait()
		if err := f.DropKeys(f.link, func() error { return nil }); err != nil {
			t.Fatal(err)
		}
		f.accept("PSYNC ? -1")
		if s := f.Status(f.link); !s.KeysDropped || s.DownFor >= 0 {
			t.Errorf("before the full resync: %+v", s)
		}
		f.send(fullResync(f.rdb(0)))
		f.expect("REPLCONF ACK 500")
		f.wantKeys("0:new")
		if f.KeysDropped() {
			t.Error("KeysDropped after the full resync")
		}
	})
}

// A writingSink has the AOF written whenever a database is emptied, as another goroutine may.
type writingSink struct {
	engine.Effects
	aof *persistence.Log
}

func (s writingSink) Flush(int) { s.aof.Flush() }

// TestAOFKeepsTheOldKeys: until the rewrite, a start finds the old keys, whenever the AOF is written.
func TestAOFKeepsTheOldKeys(t *testing.T) {
	f := newFixture(t)
	place := persistence.Place{FS: vfstest.NewDisk(1), Dir: ".", DirName: "appendonlydir", FileName: "appendonly.aof"}
	aof, err := persistence.OpenLog(place, persistence.Settings{Policy: persistence.Always}, nil, f.Clock.Now())
	if err != nil {
		t.Fatal(err)
	}
	rewrite, err := aof.Rewrite(persistence.RDBHeader{ClockNanos: f.Clock.Now()})
	if err != nil {
		t.Fatal(err)
	}
	if err := rewrite.Finish(nil); err != nil {
		t.Fatal(err)
	}
	f.AOF = func() *persistence.Log { return aof }
	for _, i := range f.Shards.All() {
		f.Shards.At(i).KeepIn(aof)
	}
	(&shard.Sink{Set: f.Shards}).Store(0, []byte("old"), f.tat())
	f.Shards.HandOverRest()
	aof.Flush()
	f.Shards.At(0).Engine().Attach(writingSink{aof: aof})

	f.replaceKeys(f.Shards.NewLoad(), revision.Revision{})
	_ = aof.Close() // it may report that the rewrite is missing
	restarted := f.Shards.NewLoad()
	options := persistence.LoadOptions{NowNanos: f.Clock.Now(), Databases: engine.Databases}
	if _, err := persistence.LoadLog(place, options, restarted); err != nil {
		t.Fatal(err)
	}
	for restarted.StoreStaged() {
	}
	if key := restarted.Key(0, []byte("old")); !restarted.EngineOf(key).Live(key) {
		t.Error("the AOF has lost the old key")
	}
}
