package store

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// The sockets never block, so these calls do not tell the scheduler. In a process that is otherwise idle, that
// would wake the runtime's monitor thread for each command, and make a lone call about 15% slower.

func sysRead(fd int, b []byte) (int, error) { return rawTransfer(unix.SYS_RECVFROM, fd, b, 0) }

func sysWrite(fd int, b []byte) (int, error) {
	return rawTransfer(unix.SYS_SENDTO, fd, b, unix.MSG_NOSIGNAL)
}

func rawTransfer(trap uintptr, fd int, b []byte, flags uintptr) (int, error) {
	n, _, errno := unix.RawSyscall6(trap, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), flags, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
