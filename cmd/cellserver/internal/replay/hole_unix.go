//go:build linux || darwin

package replay

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// skipHole moves on to a file's next data. After logrotate's copytruncate, a log can begin with a hole as
// large as all earlier logs, which would read as more zero bytes than a line may have.
func skipHole(file *os.File) {
	if offset, err := file.Seek(0, io.SeekCurrent); err == nil {
		_, _ = file.Seek(offset, unix.SEEK_DATA) // if that fails, the offset stays
	}
}
