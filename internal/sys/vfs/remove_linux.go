package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// freedBytes take the kernel some 100 µs to free.
const freedBytes = 512 << 10

func (OS) removeSlowly(name string, pause func() bool) error {
	file, err := os.OpenFile(name, os.O_WRONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return os.Remove(name)
	}
	defer file.Close() // which frees the rest
	if err := os.Remove(name); err != nil {
		return err
	}
	// A backup may have made a hard link, or still be reading.
	size, named, ok := quickStatus(file)
	if !ok || named || size <= freedBytes || !isOpenOnlyHere(file) {
		return nil
	}
	for size -= size % freedBytes; size > 0 && pause() && file.Truncate(size) == nil; {
		size -= freedBytes
	}
	return nil
}

// isOpenOnlyHere asks for a write lease, which the kernel refuses if the file is open elsewhere. It does
// not know what other machines have open, so only local file systems count.
func isOpenOnlyHere(file *os.File) bool {
	var system unix.Statfs_t
	if unix.Fstatfs(int(file.Fd()), &system) != nil {
		return false
	}
	if kind := system.Type; kind != unix.EXT4_SUPER_MAGIC && kind != unix.XFS_SUPER_MAGIC && kind != unix.TMPFS_MAGIC {
		return false
	}
	_, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
	if err == nil {
		_, err = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	}
	return err == nil
}
