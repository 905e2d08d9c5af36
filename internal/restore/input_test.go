package restore

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/persistence"
)

// pipeOfBackup returns a pipe with a valid backup of about so many MiB.
func pipeOfBackup(t *testing.T, mebibytes int) *os.File {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	entry := persistence.AppendStringEntry(nil, []byte("k"), bytes.Repeat([]byte("v"), 1<<10), persistence.NoExpiry, eviction.Unknown)
	entries := bytes.Repeat(entry, 1<<10)
	go func() {
		defer w.Close()
		backup := persistence.NewRDBWriter(w, persistence.RDBHeader{})
		for range mebibytes {
			_ = backup.Write(0, entries) // it fails if the check has ended early
		}
		_ = backup.Close()
	}()
	return r
}

func TestPipeIsNotKeptInMemory(t *testing.T) {
	options := persistence.RDBOptions{Databases: 1}
	var before, after runtime.MemStats
	pipe := pipeOfBackup(t, 32)
	runtime.ReadMemStats(&before)
	in, err := check(pipe, options, fstest.MapFS{})
	runtime.ReadMemStats(&after)
	defer in.close()
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > workBytes {
		t.Fatalf("the check of 32 MiB allocates %d bytes: %v", allocated, err)
	}
	if found, err := read(in.name, in.file, options, discard); err != nil || found.Entries != 32<<10 {
		t.Errorf("the copy has %d keys, want %d: %v", found.Entries, 32<<10, err)
	}
}

// TestCopyEndsWhenTheContainerIsFull is for a temporary directory that is in memory.
func TestCopyEndsWhenTheContainerIsFull(t *testing.T) {
	full := fstest.MapFS{
		"proc/self/cgroup":             {Data: []byte("0::/\n")},
		"proc/self/mountinfo":          {Data: []byte("36 25 0:32 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n")},
		"sys/fs/cgroup/memory.max":     {Data: []byte("67108864\n")},
		"sys/fs/cgroup/memory.current": {Data: []byte("67108864\n")},
	}
	in, err := check(pipeOfBackup(t, 4), persistence.RDBOptions{Databases: 1}, full)
	defer in.close()
	if !strings.Contains(fmt.Sprint(err), "short of memory") {
		t.Errorf("got %v, want the container's limit", err)
	}
}
