//go:build linux || darwin

package vfs_test

import (
	"testing"

	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

func TestRoom(t *testing.T) {
	dir := t.TempDir()
	if room := vfs.Room(vfs.OS{}, dir); room < 1<<20 {
		t.Errorf("a temporary folder has room for %d bytes", room)
	}
	if missing, unknown := vfs.Room(vfs.OS{}, dir+"/missing"), vfs.Room(vfstest.NewDisk(1), "."); missing != 0 || unknown != 0 {
		t.Errorf("a missing folder has %d bytes, and a disk that cannot tell %d", missing, unknown)
	}
}
