//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package vfs

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func beginShared(t *testing.T, fsys FS, path, content string) *Replacement {
	t.Helper()
	r, err := newSharedReplacement(fsys, path)
	must(t, err)
	_, err = io.WriteString(r, content)
	must(t, err)
	return r
}

func expectContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func expectUnlockedWith(t *testing.T, dir string, want ...string) {
	t.Helper()
	lock, err := OS{}.Lock(dir)
	must(t, err)
	must(t, lock.Close())
	if got, err := (OS{}).List(dir); !slices.Equal(got, want) {
		t.Errorf("the folder has %q, %v; want %q", got, err, want)
	}
}

func TestSharedReplacementsStayWhole(t *testing.T) {
	contents := []string{"the first is the longest", "the second", "third"}
	for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 0, 2}} {
		path := filepath.Join(t.TempDir(), "file")
		var replacements []*Replacement
		for _, content := range contents {
			replacements = append(replacements, beginShared(t, OS{}, path, content))
		}
		beginShared(t, OS{}, path, "aborted").Abort()
		must(t, ReplaceAs(OS{}, path, []byte("at once"), 0o600))
		for _, i := range order {
			must(t, replacements[i].Finish())
			expectContent(t, path, contents[i])
		}
		expectUnlockedWith(t, filepath.Dir(path), "file")
	}
}

func TestSharedReplacementRemovesLeftovers(t *testing.T) {
	dir := t.TempDir()
	first := beginShared(t, OS{}, filepath.Join(dir, "first"), "1")
	must(t, beginShared(t, OS{}, filepath.Join(dir, "file"), "crashed").Close())
	other := beginShared(t, OS{}, filepath.Join(dir, "file.2"), "of another server")
	first.Abort()
	must(t, beginShared(t, OS{}, filepath.Join(dir, "file"), "new").Finish())
	must(t, other.Finish())
	expectUnlockedWith(t, dir, "file", "file.2")
}

type withoutLocks struct{ OS }

func (withoutLocks) Lock(string) (io.Closer, error) { return nil, errors.ErrUnsupported }

func TestSharedReplacementWithoutLocks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	must(t, beginShared(t, withoutLocks{}, path, "new").Finish())
	expectContent(t, path, "new")
}
