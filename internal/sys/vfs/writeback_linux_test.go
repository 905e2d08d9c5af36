package vfs

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// A file that is handed to the disk and dropped from the cache while it grows, is cut and is opened
// again has what was written.
func TestWritebackKeepsContent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	want := make([]byte, 2*cachedBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(file File, from, to int64) {
		t.Helper()
		for ; from < to; from += 50_000 {
			_, err := file.Write(want[from:min(to, from+50_000)])
			check(err)
		}
		w := file.(osFile).writeback
		if size, named, err := file.Status(); size != to || !named || err != nil || w.end != to || w.started > to {
			t.Fatalf("at %d: size %d, named %v, error %v; writeback from %d to %d", to, size, named, err, w.started, w.end)
		}
	}
	file, err := OS{}.Create(path)
	check(err)
	write(file, 0, cachedBytes+1)
	check(file.Truncate(1000))
	write(file, 1000, cachedBytes+7)
	check(file.Close())
	file, err = OS{}.Append(path)
	check(err)
	write(file, cachedBytes+7, 2*cachedBytes)
	check(file.Sync())
	check(file.Close())
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the content differs; error %v", err)
	}
	if _, _, err := file.Status(); err == nil {
		t.Error("a closed file has a status")
	}
}
