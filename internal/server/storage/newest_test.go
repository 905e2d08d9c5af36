package storage

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/persistence"
)

// play runs a store on the disk. The first word is the value of appendonly, and the others are
// actions. Only "save" takes a snapshot, so a run without it ends as by kill -9.
func play(t *testing.T, disk *vfstest.Disk, run string, lines ...string) *fixture {
	t.Helper()
	words := strings.Fields(run)
	if words[0] == "unset" {
		lines = append(lines, "save 3600 1")
	} else {
		lines = append(lines, "appendonly "+words[0])
	}
	f := newFixture(t, disk, lines...)
	f.Config().TurnOnDefaultAOF()
	f.load()
	for _, word := range words[1:] {
		time.Sleep(time.Second)
		switch word {
		case "save":
			f.must(f.Snapshots.AtOnce())
		case "save-unmarked": // as Redis and 0.6.0 do
			file, err := persistence.NewSnapshot(disk, "dump.rdb", persistence.RDBHeader{ClockNanos: f.Clock.Now()})
			f.must(err)
			f.must(f.Shards.WritePiecesSince(f.Shards.Swaps(), file, directly))
			f.must(file.Finish())
		case "on", "off":
			f.Config().AppendOnly = word == "on"
			f.must(f.ApplyAppendOnly(f.Config()))
		case "delete-a":
			(&shard.Sink{Set: f.Shards}).Delete(0, []byte("a"))
		default:
			f.set(0, word)
		}
		f.must(f.CompleteLog())
	}
	f.must(f.CloseLog())
	time.Sleep(time.Second)
	return f
}

func (f *fixture) wantLetters(want string) {
	f.t.Helper()
	got := ""
	for _, key := range []byte("abcd") {
		if k := f.Shards.Key(0, []byte{key}); f.Shards.EngineOf(k).Live(k) {
			got += string(key)
		}
	}
	if got != want {
		f.t.Errorf("keys %q, want %q\n%s", got, want, f.logged())
	}
}

func TestStartChoosesItsFile(t *testing.T) {
	const (
		older    = "dump.rdb was not loaded, because the AOF is newer"
		replaced = "loaded in place of the AOF"
		unused   = "has an AOF, which was not loaded"
		kept     = "kept as dump.rdb.unloaded"
	)
	for _, row := range []struct{ runs, keys, warning string }{
		{"unset a, unset", "a", ""},
		{"unset a save, unset", "a", ""},
		{"unset a save b, unset", "ab", older},
		{"unset a save, no", "a", ""},
		{"unset a save b, no", "a", unused},
		{"no a save, unset", "a", ""},
		{"no a save, unset b, unset", "ab", older},
		{"no a save, yes b, unset", "ab", older},
		{"yes a, unset", "a", ""},
		{"yes a, unset b save, yes", "ab", ""},
		{"yes a, unset b, yes", "ab", ""},
		{"yes a save, yes", "a", ""},
		{"yes a save b, yes", "ab", older},
		{"yes a save, unset", "a", ""},
		{"yes a save b, unset", "ab", older},
		{"no a save on b, unset", "ab", older},

		{"yes a off b, unset", "a", ""},
		{"yes a off b save, unset", "ab", replaced},
		{"yes a off b save, yes", "ab", replaced},
		{"yes a off b save, yes c, yes", "abc", older},
		{"yes a off b save, yes, unset", "ab", older},
		{"yes a off b save, unset c save, no d save, yes", "abcd", replaced},
		{"yes a off b save on c, unset", "abc", older},

		{"yes a, no", "", unused},
		{"yes a, no b, yes", "a", ""},
		{"yes a, no save, yes", "a", kept},
		{"yes a, no b save, yes", "a", kept},
		{"yes a, no b save, unset", "b", unused},
		{"yes a, no b save, unset c, unset", "bc", older},
		{"yes a, no b save, yes c, yes", "ac", older},
		{"yes a save, no b save, yes", "ab", replaced},
		{"yes a save b, no c save, yes", "ab", kept},

		{"yes a save-unmarked, yes", "a", ""},
		{"yes a save-unmarked b, unset", "ab", older},
		{"yes a off b save-unmarked, unset", "ab", unused},
		{"yes a off b save-unmarked, yes", "a", kept},
		{"yes a off a save-unmarked, yes", "a", kept},
		{"yes a b off delete-a save-unmarked, yes", "ab", kept},
	} {
		t.Run(row.runs, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := vfstest.NewDisk(1)
				var f *fixture
				for run := range strings.SplitSeq(row.runs, ",") {
					f = play(t, disk, run)
				}
				f.wantLetters(row.keys)
				for _, warning := range []string{older, replaced, unused, kept} {
					if want := warning == row.warning; strings.Contains(f.logged(), warning) != want {
						t.Errorf("%q should be logged: %t\n%s", warning, want, f.logged())
					}
				}
			})
		})
	}
}

func TestUnloadedFilesSurvive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewDisk(1)
		for _, run := range []string{"yes a", "no b on", "no c on", "no d save", "yes save"} {
			play(t, disk, run).wantLogged("no manifest lists", 0)
		}
		play(t, disk, "yes").wantLetters("c")
		play(t, disk, "no", "dbfilename dump.rdb.unloaded").wantLetters("d")
		play(t, disk, "yes", "appendfilename appendonly.aof.unloaded").wantLetters("a")
		play(t, disk, "yes", "appendfilename appendonly.aof.unloaded.2").wantLetters("b")
	})
}

func TestUnreadableFileIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewDisk(1)
		f := play(t, disk, "yes a")
		f.must(vfs.Replace(disk, "dump.rdb", []byte("rubbish")))
		play(t, disk, "yes save").wantLogged("kept as dump.rdb.unloaded", 1)
		f.must(disk.Remove("appendonlydir/appendonly.aof.1.base.rdb"))
		f = newFixture(t, disk, "save 3600 1")
		f.Config().TurnOnDefaultAOF()
		if _, _, err := f.Load(); err == nil || !strings.Contains(err.Error(), "appendonly.aof.1.base.rdb") {
			t.Errorf("a start without a file of the AOF: %v, want an error with its name", err)
		}
	})
}

// An AOF that could not be opened keeps its files through a recovery that is interrupted.
func TestFailingAOFOverwritesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewDisk(1)
		play(t, disk, "unset a")
		disk.FailWith(func(op vfstest.Operation) error {
			if op.Kind == vfstest.OpSyncDir {
				return errDisk
			}
			return nil
		})
		f := newFixture(t, disk, "save 3600 1")
		f.Config().TurnOnDefaultAOF()
		f.load()
		f.wantLogged("the AOF cannot be written", 1)
		disk.FailWith(nil)
		rewrite, err := f.AOF().Rewrite(f.logHeader())
		f.must(err)
		rewrite.Abort(errDisk)
		play(t, disk, "unset").wantLetters("a")
	})
}

// A start reads only the end of an increment to find its time.
func TestLongAOFIsNewerThanSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewDisk(1)
		play(t, disk, "yes a save-unmarked")
		f := start(t, disk, "appendonly yes")
		for i := range 3000 {
			f.set(0, fmt.Sprintf("#cellserver bytes=%01000d", i))
		}
		f.set(0, "b")
		f.must(f.CloseLog())
		play(t, disk, "unset").wantLetters("ab")
	})
}
