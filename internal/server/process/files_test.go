package process

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/cgroup"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// TestDefaultBesideFiles: the process, four copies of its keys and some increments fit, and little is wasted.
func TestDefaultBesideFiles(t *testing.T) {
	for limit := int64(64 << 20); limit < 1<<42; limit += limit / 3 {
		c := config.Default()
		DefaultMaxMemory(&c, limit, true)
		bounds := BoundsUnder(cgroup.MemoryLimit{Bytes: limit, OfGroup: true}, true, &c)
		process, copies := bounds.ProcessBytes(&c), c.MaxMemoryBytes*64/10
		if left := limit - process - copies; left < 2<<20 || left > 2*c.MaxMemoryBytes {
			t.Errorf("a limit of %d: maxmemory %d leaves %d for increments", limit, c.MaxMemoryBytes, left)
		}
		if process < c.MaxMemoryBytes+leastRoomBytes || bounds.Allowed > process/4*3 {
			t.Errorf("a limit of %d: maxmemory %d, %d allowed, of %d for the process", limit, c.MaxMemoryBytes, bounds.Allowed, process)
		}
	}
	if got := maxMemoryWithin(16<<20, true, true); got != 1<<20 {
		t.Errorf("%d in a tiny container", got)
	}
	if got := LimitFor(60<<20, true, true); got < 608<<20 || got > 625<<20 {
		t.Errorf("60 MB of keys need %d", got)
	}
}

func TestRoomInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mb = 1 << 20
		c, used := config.Default(), int64(0)
		c.Dir, c.MaxMemoryBytes = t.TempDir(), 8*mb // the process may take 40 MB
		bounds := MemoryBounds{Limit: cgroup.MemoryLimit{Bytes: 50 * mb}, FilesInMemory: true}
		disk := BoundDisk(vfs.OS{}, DiskOptions{
			Config: func() *config.Config { return &c }, Bounds: func() *MemoryBounds { return &bounds }, UsedBytes: func() int64 { return used },
		})
		var volumeBytes int64 = 700 * mb // of other containers
		disk.(*boundDisk).volumeBytes = func(string) (int64, bool) { return volumeBytes, true }
		write := func(name string, bytes int64) {
			path := c.Path(name)
			if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, make([]byte, bytes), 0o600) != nil {
				t.Fatal("cannot write", path)
			}
			volumeBytes += bytes
		}
		expect := func(when string, want int64) {
			t.Helper()
			if got := vfs.Room(disk, c.Dir); got != want {
				t.Errorf("%s: %d, not %d", when, got, want)
			}
		}
		expect("at first", 10*mb)
		write("dump.rdb", mb)
		write("appendonlydir/base", 2*mb)
		expect("right after writes", 7*mb)
		volumeBytes += 100 * mb
		time.Sleep(countEvery)
		expect("after others have written", 7*mb)
		used = 9 * mb
		expect("with keys beyond maxmemory", 6*mb)
		c.MaxMemoryBytes = 45 * mb
		expect("without room", 1)
		bounds.FilesInMemory = false
		if got := vfs.Room(disk, c.Dir); got == 1 {
			t.Error("the memory bounds a disk")
		}
	})
}
