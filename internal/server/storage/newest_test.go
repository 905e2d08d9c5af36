package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/persistence"
)

// prepare returns a store that has yet to load. The setting is a value of appendonly, "unset", or "nothing"
// for a server that saves nothing.
func prepare(t *testing.T, disk *vfstest.Disk, setting string, lines ...string) *fixture {
	switch setting {
	case "nothing":
	case "unset":
		lines = append(lines, "save 3600 1")
	default:
		lines = append(lines, "save 3600 1", "appendonly "+setting)
	}
	f := newFixture(t, disk, lines...)
	f.Config().TurnOnDefaultAOF()
	return f
}

// play runs a store on the disk. The first word is its setting, and the others are actions. A run
// without "stop" ends as by kill -9.
func play(t *testing.T, disk *vfstest.Disk, run string, lines ...string) *fixture {
	t.Helper()
	words := strings.Fields(run)
	f := prepare(t, disk, words[0], lines...)
	f.load()
	for _, word := range words[1:] {
		f.must(f.act(word))
	}
	f.kill()
	time.Sleep(time.Second)
	return f
}

// kill gives up the AOF's lock, without the rewrite that a stop makes.
func (f *fixture) kill() {
	f.logCloses.Wait()
	if aof := f.AOF(); aof != nil {
		_ = aof.Close()
	}
}

func (f *fixture) act(word string) (err error) {
	time.Sleep(time.Second)
	switch word {
	case "save":
		err = f.Snapshots.AtOnce()
	case "stop":
		return errors.Join(f.CloseLog(), f.Snapshots.AtEnd())
	case "save-old": // as 1.1.0 does
		err = f.saveAs("dump.rdb", f.markOfAOF(f.Config()))
	case "save-unmarked": // as 0.6.0 does
		f.removeReceipt(f.Config())
		err = f.saveAs("dump.rdb", persistence.AOFMark{})
	case "download": // as redis-cli --rdb does
		err = f.saveAs("backup", persistence.AOFMark{})
	case "rewrite":
		err = f.rewriteNow(f.AOF())
	case "on", "off":
		f.Config().AppendOnly = word == "on"
		err = f.ApplyAppendOnly(f.Config())
		f.logCloses.Wait()
	case "resync":
		f.Stream.SetOrigin(f.NewOrigin())
		f.AOF().StartOver()
	case "delete-a":
		(&shard.Sink{Set: f.Shards}).Delete(0, []byte("a"))
	default:
		f.set(0, word)
	}
	return errors.Join(err, f.CompleteLog())
}

func (f *fixture) saveAs(name string, mark persistence.AOFMark) error {
	file, err := persistence.NewSnapshot(f.disk, name, persistence.RDBHeader{ClockNanos: f.Clock.Now(), AOF: mark, Origin: f.Stream.Origin()})
	if err != nil {
		return err
	}
	return errors.Join(f.Shards.WritePiecesSince(f.Shards.Swaps(), file, directly), file.Finish())
}

// playAll plays the runs between the commas. A step may also be "rm FILE…" or "cp FILE FILE".
func playAll(t *testing.T, disk *vfstest.Disk, steps string) {
	t.Helper()
	for step := range strings.SplitSeq(steps, ",") {
		words := strings.Fields(strings.ReplaceAll(step, "@", "appendonlydir/appendonly.aof."))
		switch words[0] {
		case "rm":
			for name := range contents(t, disk) {
				if matches, _ := path.Match(words[1], name); matches && disk.Remove(name) != nil {
					t.Fatalf("cannot remove %s", name)
				}
			}
		case "cp":
			content, exists := contents(t, disk)[words[1]]
			if !exists {
				content = words[1]
			}
			if err := vfs.Replace(disk, words[2], []byte(content)); err != nil {
				t.Fatal(err)
			}
		default:
			play(t, disk, step)
		}
	}
}

func contents(t *testing.T, disk *vfstest.Disk) map[string]string {
	files := make(map[string]string)
	for _, dir := range []string{".", "appendonlydir"} {
		names, _ := disk.List(dir)
		for _, name := range names {
			if file, err := disk.Open(path.Join(dir, name)); err == nil {
				content, err := io.ReadAll(file)
				if err = errors.Join(err, file.Close()); err != nil {
					t.Fatal(err)
				}
				files[path.Join(dir, name)] = string(content)
			}
		}
	}
	return files
}

func (f *fixture) letters() (got string) {
	for _, key := range []byte("abcd") {
		if k := f.Shards.Key(0, []byte{key}); f.Shards.EngineOf(k).Live(k) {
			got += string(key)
		}
	}
	return got
}

func (f *fixture) wantLetters(want string) {
	f.t.Helper()
	if got := f.letters(); got != want {
		f.t.Errorf("keys %q, want %q\n%s", got, want, f.logged())
	}
}

var savingSettings = []string{"unset", "yes", "no"}

// After each history, a start with any setting has these keys. So do later starts, and they lose no change.
func TestStartChoosesItsFile(t *testing.T) {
	for history, keys := range map[string]string{
		"unset a":                    "a",
		"unset a save":               "a",
		"unset a save b":             "ab",
		"unset a save delete-a":      "",
		"unset a save b rewrite":     "ab",
		"unset a save, unset b":      "ab",
		"unset a save b, no":         "ab",
		"unset a save b, no c":       "ab",
		"unset a save b, no c save":  "abc",
		"unset a, no delete-a save":  "",
		"unset a, no b on c":         "abc",
		"unset a save, nothing b":    "a",
		"unset a save resync b":      "ab",
		"unset a resync b save c":    "abc",
		"no a save":                  "a",
		"no a save, unset b":         "ab",
		"no a save on b":             "ab",
		"yes a off b":                "a",
		"yes a off b save":           "ab",
		"yes a off b save, yes c":    "abc",
		"yes a off b save on c":      "abc",
		"yes a save, nothing b save": "ab",
		"yes a, nothing b on c":      "bc",

		"unset a stop":                "a",
		"unset a stop, unset b":       "ab",
		"unset a stop, no b stop":     "ab",
		"unset a save b, no c stop":   "abc",
		"yes a off b save stop":       "ab",
		"yes a off b stop, no c save": "abc",

		"unset a save b, rm dump.rdb":                          "ab",
		"unset a save b, rm dump.rdb, unset c":                 "abc",
		"unset a save b, rm appendonlydir/*":                   "a",
		"unset a save b, rm @snapshot":                         "ab",
		"unset a save b, cp rubbish @snapshot":                 "ab",
		"unset a save b, cp dump.rdb x, cp x dump.rdb":         "ab",
		"unset a download b, rm @*, cp backup dump.rdb":        "a",
		"unset a download, rm @*, cp backup dump.rdb, unset b": "ab",

		// An AOF without keys gives way to any snapshot.
		"unset a download, rm @*, unset, cp backup dump.rdb":                    "a",
		"unset a save, cp dump.rdb x, rm @*, rm dump.rdb, unset, cp x dump.rdb": "a",
		"unset a download delete-a rewrite save, cp backup dump.rdb":            "a",

		// Earlier releases write no receipt.
		"unset a save, unset b save-old":                           "ab",
		"unset a save, unset b save-old c":                         "abc",
		"unset a save, unset b save-old resync c":                  "abc",
		"unset a, no b save-old":                                   "ab",
		"unset a save-unmarked":                                    "a",
		"unset a save-unmarked, no b save":                         "ab",
		"unset a save-unmarked b":                                  "ab",
		"yes a, nothing b save-old, cp dump.rdb dump.rdb.unloaded": "a",

		// 1.1.0 was killed in its first rewrite.
		"unset, rm @manifest, rm @*.rdb": "",
		"unset a, rm @manifest, rm @*.rdb, cp x appendonlydir/temp-appendonly.aof.base.rdb": "",
		"unset a save, cp @manifest @unloaded.manifest, rm @manifest":                       "a",
	} {
		for i, first := range savingSettings {
			for _, second := range testenv.Size([]string{savingSettings[(i+1)%3]}, savingSettings) {
				t.Run(history+", "+first+", "+second, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						disk := vfstest.NewDisk(1)
						playAll(t, disk, history)
						play(t, disk, first).wantLetters(keys)
						play(t, disk, second+" d save").wantLogged("WARNING", 0)
						play(t, disk, first).wantLetters(keys + "d")
					})
				})
			}
		}
	}
}

func TestStartIsRefused(t *testing.T) {
	const (
		foreign = "does not belong to the AOF"
		lost    = "appendonly.aof.manifest is missing"
	)
	for history, reason := range map[string]string{
		"unset a save, cp dump.rdb x, unset b save, cp x dump.rdb":                                            foreign,
		"unset a save, cp dump.rdb x, unset b save c, cp x dump.rdb":                                          foreign,
		"unset a save, cp dump.rdb x, rm dump.rdb, rm @*, unset b save, cp x dump.rdb":                        foreign,
		"unset a download b, cp backup dump.rdb":                                                              foreign,
		"unset a save b download c, cp backup dump.rdb":                                                       foreign,
		"unset a download, rm @*, unset b, cp backup dump.rdb":                                                foreign,
		"unset a, cp @1.incr.aof x, cp @snapshot y, unset b save, cp x @1.incr.aof, cp y @snapshot":           foreign,
		"no a save, cp dump.rdb x, unset b save, cp dump.rdb y, rm @*, cp x dump.rdb, unset c, cp y dump.rdb": foreign,
		"unset a, cp rubbish dump.rdb":                                                                        "dump.rdb cannot be read",
		"unset a, rm @manifest":                                                                               lost,
		"unset a save, rm @manifest":                                                                          lost,
		"unset a rewrite, rm @manifest":                                                                       lost,
		"unset a, rm @manifest, rm @*.rdb":                                                                    lost,
		"no a on, rm @manifest":                                                                               lost,
		"unset a, cp x @unfinished, unset, rm @manifest":                                                      lost,
		"yes a, nothing b on, rm @manifest":                                                                   lost,
		"unset a save, rm @1.base.rdb":                                                                        "appendonly.aof.1.base.rdb",
	} {
		for _, setting := range savingSettings {
			t.Run(history+", "+setting, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					disk := vfstest.NewDisk(1)
					playAll(t, disk, history)
					wantRefusal(t, prepare(t, disk, setting), reason)
					play(t, disk, "nothing", "dbfilename none.rdb").wantLetters("")
					playAll(t, disk, "rm dump.rdb, rm @*, "+setting)
				})
			})
		}
	}
}

func wantRefusal(t *testing.T, f *fixture, texts ...string) {
	t.Helper()
	before := contents(t, f.disk)
	_, _, err := f.Load()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("the start ends with %v, want %q", err, text)
		}
	}
	if !maps.Equal(before, contents(t, f.disk)) {
		t.Error("the refused start has changed the files")
	}
}

func TestRemediesOfRefusal(t *testing.T) {
	for remedy, keys := range map[string]string{"rm dump.rdb": "ab", "rm appendonlydir/*": "a"} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfstest.NewDisk(1)
			playAll(t, disk, "unset a download b, cp backup dump.rdb")
			wantRefusal(t, prepare(t, disk, "unset"), "move appendonlydir aside", "move dump.rdb aside", "cellserver restore")
			node := prepare(t, disk, "unset", "cluster-enabled yes")
			node.HasCopiesInCluster = func() bool { return true }
			wantRefusal(t, node, "dump.rdb", "Other nodes of the cluster have these keys")
			playAll(t, disk, remedy)
			play(t, disk, "unset").wantLetters(keys)
		})
	}
}

// The other server's snapshot is later than every file here, and has no receipt against it.
func TestSnapshotOfOtherServerIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, other := vfstest.NewDisk(1), vfstest.NewDisk(2)
		playAll(t, disk, "unset a, rm @snapshot")
		play(t, other, "unset b save").must(vfs.Replace(disk, "dump.rdb", []byte(contents(t, other)["dump.rdb"])))
		wantRefusal(t, prepare(t, disk, "unset"), "does not belong")
	})
}

// A server that had not loaded the AOF has taken the snapshot, as 1.1.0 did under appendonly no.
func TestForkedFiles(t *testing.T) {
	for _, save := range []string{"save", "save-old"} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfstest.NewDisk(1)
			playAll(t, disk, "yes a, nothing b "+save)
			wantRefusal(t, prepare(t, disk, "unset"), "had not loaded the AOF")
			play(t, disk, "no c save").wantLogged("has an AOF, which was not loaded", 1)
			wantRefusal(t, prepare(t, disk, "yes"), "had not loaded the AOF")
			play(t, disk, "no on").wantLetters("bc")
			play(t, disk, "yes").wantLetters("bc")
			play(t, disk, "yes", "appendfilename appendonly.aof.unloaded", "dbfilename none.rdb").wantLetters("a")
		})
	}
}

// Files without marks that differ are loaded as their writer would, and the other one is kept.
func TestUnmarkedFilesThatDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const history = "yes a off delete-a b save-unmarked"
		disk := vfstest.NewDisk(1)
		playAll(t, disk, history)
		play(t, disk, "yes save").wantLetters("a")
		play(t, disk, "nothing", "dbfilename dump.rdb.unloaded").wantLetters("b")

		disk = vfstest.NewDisk(1)
		playAll(t, disk, history)
		play(t, disk, "unset save").wantLetters("b")
		play(t, disk, "yes", "appendfilename appendonly.aof.unloaded", "dbfilename none.rdb").wantLetters("a")
	})
}

func TestOtherSnapshotNameIsNoConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewDisk(1)
		play(t, disk, "unset a save")
		play(t, disk, "unset b save", "dbfilename other.rdb")
		play(t, disk, "no").wantLetters("ab")
	})
}

// The snapshot has a later time than the AOF that goes on from it.
func TestStartAfterClockWasSetBack(t *testing.T) {
	for _, row := range []struct {
		run, then string
		pause     time.Duration
	}{
		{"unset b", "cp x x", 0},
		{"unset b", "cp x x", 20 * time.Minute},
		{"unset b", "rm @snapshot", 0},
		{"unset save b", "cp x x", 20 * time.Minute},
		{"unset save-old b", "cp receipt @snapshot", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfstest.NewDisk(1)
			f := prepare(t, disk, "unset")
			f.Clock.NotBefore(f.Clock.Now() + int64(10*time.Minute))
			f.load()
			f.must(errors.Join(f.act("a"), f.act("save")))
			f.kill()
			playAll(t, disk, "cp @snapshot receipt")
			play(t, disk, row.run, "accept-machine-clock yes")
			playAll(t, disk, row.then)
			time.Sleep(row.pause)
			play(t, disk, "no").wantLetters("ab")
		})
	}
}

// The disk stops at each operation of a run in turn. The next start has all keys that were safe by then.
func TestNoCrashEndsInRefusal(t *testing.T) {
	stride := 7
	if testenv.All() {
		stride = 1
	}
	for _, row := range []struct{ before, keys, run string }{
		{"nothing", "", "unset a save b rewrite c save"},
		{"no a save", "a", "unset b save c"},
		{"no a save", "a", "no b on c save"},
		{"unset a save b", "ab", "no c save on d save"},
		{"unset a save", "a", "yes off b save on c"},
		{"unset a save", "a", "yes b resync c save resync d"},
		{"yes a off b save", "ab", "unset c save"},
		{"unset a stop", "a", "unset b save c stop"},
		{"unset a save b", "ab", "no c save d stop"},
		{"unset a download, rm @*, unset, cp backup dump.rdb", "a", "unset b save"},
	} {
		for _, isPowerCut := range []bool{false, true} {
			for step, isOver := 0, false; !isOver && !t.Failed(); step += stride {
				synctest.Test(t, func(t *testing.T) {
					disk := vfstest.NewDisk(uint64(step))
					playAll(t, disk, row.before)
					if err := errors.Join(disk.MakeDir("appendonlydir"), disk.SyncDir("."), disk.SyncDir("appendonlydir")); err != nil {
						t.Fatal(err)
					}
					var safe string
					safe, isOver = playUntil(t, disk, row.run, step, isPowerCut)
					if isPowerCut {
						disk.Crash()
					}
					t.Logf("%+v, step %d, power cut: %t", row, step, isPowerCut)
					got := play(t, disk, savingSettings[step%3]).letters()
					if !strings.HasPrefix(got, cmp.Or(safe, row.keys)) {
						t.Errorf("keys %q, want at least %q", got, cmp.Or(safe, row.keys))
					}
				})
			}
		}
	}
}

// playUntil lets the disk do only so many operations, and returns the keys that were saved by then. A power cut
// may take the end of the AOF.
func playUntil(t *testing.T, disk *vfstest.Disk, run string, operations int, isPowerCut bool) (safe string, isOver bool) {
	var done atomic.Int64
	isDead := func() bool { return done.Load() > int64(operations) }
	disk.FailWith(func(op vfstest.Operation) error {
		// Reads go on, since a failed one would lead to other writes, and those fail anyway.
		if op.Kind == vfstest.OpOpen || op.Kind == vfstest.OpRead || done.Add(1) <= int64(operations) {
			return nil
		}
		return errDisk
	})
	defer disk.FailWith(nil)
	words := strings.Fields(run)
	f := prepare(t, disk, words[0])
	if f.tryLoad() != nil {
		return "", !isDead()
	}
	for _, word := range words[1:] {
		if err := f.act(word); err != nil || isDead() {
			break
		}
		if word == "save" || (f.HasCompleteAOF() && !isPowerCut) {
			safe = f.letters()
		}
	}
	f.kill()
	return safe, !isDead()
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
