package vfs

import (
	"os"
	"testing"
)

// TestFolderWithoutSync uses a folder of procfs, which answers a sync with EINVAL.
func TestFolderWithoutSync(t *testing.T) {
	const dir = "/proc/self/fd"
	folder, err := os.Open(dir)
	must(t, err)
	defer folder.Close()
	if folder.Sync() == nil {
		t.Skip("this kernel syncs procfs")
	}
	must(t, OS{}.SyncDir(dir))
	must(t, SyncLockedDir(OS{}, dir, folderLock{file: folder}))
}
