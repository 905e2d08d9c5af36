package storage

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/persistence"
)

const latestAside = "dump.rdb.diverged"

// An earlierFile has one key, which is its name, and is larger by so many bytes.
type earlierFile struct {
	suffix, name string
	origin       uint64
	bytes        int
}

// withAside returns a fixture of origin 0 that has those files, and in memory the key "new".
func withAside(t *testing.T, isCluster bool, files []earlierFile) *fixture {
	disk := vfstest.NewDisk(1)
	for _, file := range files {
		earlier := newFixture(t, disk)
		earlier.Stream.SetOrigin(persistence.Origin{ID: file.origin, Nanos: int64(file.origin)})
		earlier.set(0, "<"+file.name+">"+"0123456789abcdef"[:file.bytes])
		earlier.must(earlier.writeAside(latestAside + file.suffix))
	}
	f := newFixture(t, disk, "save 3600 1")
	f.Config().ClusterEnabled = isCluster
	f.set(0, "<new>")
	return f
}

// wantAside checks the name that each file has, by its suffix.
func (f *fixture) wantAside(want map[string]string) {
	f.t.Helper()
	names, err := f.disk.List(".")
	f.must(err)
	got := map[string]string{}
	for _, name := range names {
		file, err := f.disk.Open(name)
		f.must(err)
		content, err := io.ReadAll(file)
		f.must(err)
		f.must(file.Close())
		got[strings.TrimPrefix(name, latestAside)] = strings.Trim(regexp.MustCompile(`<(new|[a-d])>`).FindString(string(content)), "<>")
	}
	if !maps.Equal(got, want) {
		f.t.Errorf("the files are %v, want %v", got, want)
	}
}

func TestEarlierFilesMakeRoom(t *testing.T) {
	type names = map[string]string
	for name, row := range map[string]struct {
		isCluster bool
		before    []earlierFile
		want      names
		lost      int
	}{
		"the first":                {false, nil, names{"": "new"}, 0},
		"the second":               {false, []earlierFile{{"", "a", 0, 0}}, names{"": "new", ".2": "a"}, 0},
		"the third":                {true, []earlierFile{{"", "a", 0, 0}, {".2", "b", 0, 0}}, names{"": "new", ".2": "b", ".3": "a"}, 0},
		"the latest was deleted":   {false, []earlierFile{{".2", "a", 0, 0}, {".3", "b", 0, 0}}, names{"": "new", ".2": "a", ".3": "b"}, 0},
		"the smallest goes":        {false, []earlierFile{{"", "a", 0, 2}, {".2", "b", 0, 3}, {".3", "c", 0, 1}}, names{"": "new", ".2": "b", ".3": "a"}, 1},
		"even if it is the latest": {false, []earlierFile{{"", "a", 0, 1}, {".2", "b", 0, 3}, {".3", "c", 0, 2}}, names{"": "new", ".2": "b", ".3": "c"}, 1},
		"but not in a cluster":     {true, []earlierFile{{"", "a", 0, 1}, {".2", "b", 0, 3}, {".3", "c", 0, 2}}, names{"": "new", ".2": "b", ".3": "a"}, 1},
		"other origins stay":       {false, []earlierFile{{"", "a", 7, 0}, {".2", "b", 8, 0}, {".3", "c", 0, 16}}, names{"": "new", ".2": "b", ".3": "a"}, 1},
		"only other origins":       {false, []earlierFile{{"", "a", 7, 2}, {".2", "b", 8, 1}, {".3", "c", 9, 3}}, names{"": "new", ".2": "a", ".3": "c"}, 1},
		"an old file stays":        {true, []earlierFile{{"", "a", 0, 0}, {".old", "b", 0, 0}}, names{"": "new", ".2": "a", ".old": "b"}, 0},
		"an old file counts":       {true, []earlierFile{{"", "a", 0, 0}, {".2", "b", 0, 2}, {".old", "c", 0, 1}}, names{"": "new", ".2": "b", ".old": "a"}, 1},
		"four files lose only one": {true, []earlierFile{{"", "a", 0, 0}, {".2", "b", 0, 2}, {".3", "c", 0, 1}, {".old", "d", 0, 3}},
			names{"": "new", ".2": "b", ".3": "a", ".old": "d"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := withAside(t, row.isCluster, row.before)
				// Attempts that fail must cost no further file.
				f.BetweenPasses = func(int, func()) error { return errDisk }
				for range 3 {
					if f.SetKeysAside() == nil {
						t.Fatal("the keys may be replaced, although their file was not written")
					}
				}
				f.BetweenPasses = directly
				f.must(f.SetKeysAside())
				f.wantAside(row.want)
				f.wantLogged("earlier are gone", row.lost)
				for suffix := range row.want {
					if suffix != "" && !regexp.MustCompile(`set aside earlier are in .*`+latestAside+suffix).MatchString(f.logged()) {
						t.Errorf("the server log does not name the file %s:\n%s", suffix, f.logged())
					}
				}
			})
		})
	}
}

// A resync that is repeated must not fill the files with copies of the same keys.
func TestSameKeysAreSetAsideOnce(t *testing.T) {
	for _, isCluster := range []bool{false, true} {
		t.Run(fmt.Sprint("cluster ", isCluster), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := withAside(t, isCluster, nil)
				setAside := func(wantFiles int) {
					t.Helper()
					f.must(f.SetKeysAside())
					f.wantLogged("has set its own aside", wantFiles)
				}
				newPlace := func() { f.followed.loaded.Store(&persistence.StreamPlace{ID: "other", Offset: 5}) }
				newRevision := func() { f.Stream.SetRevision(revision.Revision{Lineage: 1, Term: 2}) }
				change, noChange := newPlace, newRevision
				if isCluster {
					change, noChange = newRevision, newPlace
				}
				setAside(1)
				noChange()
				setAside(1)
				change()
				setAside(2)
				f.KeysReplaced()
				setAside(3)
			})
		})
	}
}
