package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// quickStatus is Status without asking for the file's times. Once they were asked for, Linux 6.13 and
// later give the next write a time of its own, and so change the inode for each write.
func quickStatus(file *os.File) (size int64, named, ok bool) {
	const wanted = unix.STATX_SIZE | unix.STATX_NLINK
	var status unix.Statx_t
	err := unix.Statx(int(file.Fd()), "", unix.AT_EMPTY_PATH, wanted, &status)
	return int64(status.Size), status.Nlink > 0, err == nil && status.Mask&wanted == wanted
}
