package restore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/cellserver/cellserver/persistence"
)

// An input is a backup that has been checked, and is ready to be read again.
type input struct {
	name   string
	file   *os.File
	isCopy bool // of a pipe, in a temporary file
}

// discard is the sink of a check. It wants all strings, so that they are checked too.
var discard = persistence.Discard(func([]byte) bool { return true })

// check reads a backup to its end. A pipe can be read only once, so check copies it to a temporary file
// meanwhile, and stops at its first fault. The caller must close the input, even after an error.
func check(file *os.File, options persistence.RDBOptions, root fs.FS) (in input, err error) {
	in = input{name: file.Name(), file: file}
	var source io.Reader = file
	var start int64
	if info, errStat := file.Stat(); errStat == nil && info.Mode().IsRegular() {
		start, err = file.Seek(0, io.SeekCurrent) // standard input need not be at the file's start
	} else {
		in.file, err = createTemp()
		in.isCopy = err == nil
		source = io.TeeReader(file, &guardedWriter{file: in.file, root: root})
	}
	if err != nil {
		return in, fmt.Errorf("%s: %w", in.name, err)
	}
	if _, err = read(in.name, source, options, discard); err == nil {
		_, err = in.file.Seek(start, io.SeekStart)
	}
	return in, err
}

// close removes a temporary file. Other files belong to the caller of Run.
func (in input) close() {
	if in.isCopy {
		_ = in.file.Close()
		_ = os.Remove(in.file.Name()) // for Windows
	}
}

// createTemp returns a file that only this user can read. In our containers, only the working directory
// can be written. Except on Windows the file has no name, so not even a kill leaves it behind.
func createTemp() (*os.File, error) {
	const pattern = "cellserver-restore-*"
	file, errTemp := os.CreateTemp("", pattern)
	if errTemp != nil {
		var err error
		if file, err = os.CreateTemp(".", pattern); err != nil {
			return nil, errNoCopy(errors.Unwrap(errTemp))
		}
	}
	_ = os.Remove(file.Name())
	return file, nil
}

func errNoCopy(cause error) error {
	return fmt.Errorf("cannot keep a copy of the pipe while it is checked (%w): set TMPDIR to a directory with room for it, or name a file", cause)
}

// memoryCheckBytes is how much of a pipe is copied between two checks of the memory. It is less than
// the reserve that such a check leaves.
const memoryCheckBytes = 1 << 20

// A guardedWriter writes the copy of a pipe for as long as the container has memory, which a file on a
// tmpfs takes.
type guardedWriter struct {
	file           *os.File
	root           fs.FS
	uncheckedBytes int
}

func (w *guardedWriter) Write(p []byte) (int, error) {
	if w.uncheckedBytes += len(p); w.uncheckedBytes >= memoryCheckBytes {
		w.uncheckedBytes = 0
		if err := checkMemory(w.root, 0); err != nil {
			return 0, err
		}
	}
	n, err := w.file.Write(p)
	if err != nil {
		err = errNoCopy(errors.Unwrap(err))
	}
	return n, err
}
