package testenv

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// SocketPath returns a new path for a Unix socket. Such a path has at most 103 bytes on macOS, and
// t.TempDir can take more than that.
func SocketPath(t testing.TB) string {
	t.Helper()
	parent := os.TempDir()
	if len(parent) > 70 && runtime.GOOS != "windows" {
		parent = "/tmp"
	}
	folder, err := os.MkdirTemp(parent, "cell")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(folder) })
	return filepath.Join(folder, "socket")
}

// NeedSymlinks skips a test if the user may not make symbolic links, as by default on Windows.
func NeedSymlinks(t testing.TB) {
	t.Helper()
	if err := os.Symlink("target", filepath.Join(t.TempDir(), "link")); err != nil {
		t.Skip("this test needs symbolic links: ", err)
	}
}
