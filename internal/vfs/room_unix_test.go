//go:build linux || darwin

package vfs

import "testing"

func TestRoom(t *testing.T) {
	dir := t.TempDir()
	if room := Room(OS{}, dir); room < 1<<20 {
		t.Errorf("a temporary folder has room for %d bytes", room)
	}
	if missing, unknown := Room(OS{}, dir+"/missing"), Room(NewDisk(1), "."); missing != 0 || unknown != 0 {
		t.Errorf("a missing folder has %d bytes, and a disk that cannot tell %d", missing, unknown)
	}
}
