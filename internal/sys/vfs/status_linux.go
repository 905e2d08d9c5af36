package vfs

import (
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// quickStatus is Status without asking for the file's times. Once they were asked for, Linux 6.13 and
// later give the next write a time of its own, and so change the inode for each write.
func quickStatus(file *os.File) (size int64, named, ok bool) {
	const wanted = unix.STATX_SIZE | unix.STATX_NLINK
	var status unix.Statx_t
	var emptyPath byte // which unix.Statx would allocate
	_, _, errno := syscall.Syscall6(unix.SYS_STATX, file.Fd(), uintptr(unsafe.Pointer(&emptyPath)),
		unix.AT_EMPTY_PATH, wanted, uintptr(unsafe.Pointer(&status)), 0)
	return int64(status.Size), status.Nlink > 0, errno == 0 && status.Mask&wanted == wanted
}
