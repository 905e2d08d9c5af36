package vfs

import (
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

const (
	// writebackBytes is how much is handed to the disk at a time. It is a multiple of any page size,
	// so that the page that the next write continues is never locked for writeback.
	writebackBytes = 512 << 10
	// cachedBytes is how much of a file's end stays in the page cache. By the time that it is that far
	// behind, a page is usually on disk, so it can be dropped.
	cachedBytes = 4 << 20
)

// A writeback sends a growing file to the disk in small pieces, on another goroutine, and drops them
// from the page cache afterwards. Otherwise a sync would have to send many megabytes at once, and
// removing the file to free them, and either keeps a core and the file's locks for milliseconds.
//
// It promises nothing about durability, and leaves errors for Sync to report. That is why it never
// waits for the disk: SYNC_FILE_RANGE_WAIT_AFTER would consume the error.
type writeback struct {
	end     int64 // where the next write goes
	started int64 // up to where the file was handed to the disk
	running atomic.Bool
}

// moveTo says where the next write goes.
func (w *writeback) moveTo(offset int64) { w.end, w.started = offset, offset-offset%writebackBytes }

// wrote says that the file has grown by n bytes. It does not wait.
func (w *writeback) wrote(file *os.File, n int) {
	w.end += int64(n)
	from, to := w.started, w.end-w.end%writebackBytes
	if to == from || !w.running.CompareAndSwap(false, true) {
		return
	}
	w.started = to
	go func() {
		defer w.running.Store(false)
		if raw, err := file.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { startWriteback(int(fd), from, to) }) // the file may be closed by now
		}
	}()
}

func startWriteback(fd int, from, to int64) {
	_ = unix.SyncFileRange(fd, from, to-from, unix.SYNC_FILE_RANGE_WRITE)
	if from, to = max(0, from-cachedBytes), to-cachedBytes; to > from {
		_ = unix.Fadvise(fd, from, to-from, unix.FADV_DONTNEED)
	}
}
