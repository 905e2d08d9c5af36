package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestRemoveSlowly(t *testing.T) {
	const size = 4*freedBytes + 1
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for use, want := range map[string]int{"unused": 4, "in a hurry": 1, "linked": 0, "open": 0} {
		name := filepath.Join(t.TempDir(), "old")
		file, err := os.Create(name)
		check(err)
		check(file.Truncate(size))
		if !isOpenOnlyHere(file) {
			want = 0 // the file system cannot tell
		}
		var backup func() (fs.FileInfo, error)
		switch use {
		case "linked":
			check(os.Link(name, name+".link"))
			backup = func() (fs.FileInfo, error) { return os.Stat(name + ".link") }
		case "open":
			reader, err := os.Open(name)
			check(err)
			t.Cleanup(func() { reader.Close() })
			backup = reader.Stat
		}
		check(file.Close())
		pauses := 0
		check(RemoveSlowly(OS{}, name, func() bool { pauses++; return use != "in a hurry" }))
		if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) || pauses != want {
			t.Errorf("%s: %d pauses, want %d; then %v", use, pauses, want, err)
		}
		if backup != nil {
			if info, err := backup(); err != nil || info.Size() != size {
				t.Errorf("%s: the backup has %v, %v", use, info, err)
			}
		}
	}
}
