package watch

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

// maxAttempts is how often a read starts before it gives up on files that keep changing.
const maxAttempts = 10

var errChanging = errors.New("the rule files keep changing while they are read")

// Read parses the files at paths, and those in the directories at paths, whatever their names.
// ignoreDotFiles leaves out what begins with a dot in a directory. If anything is faulty or
// missing, there are no files, and the error names every fault.
func Read(paths []string, ignoreDotFiles bool) ([]*rules.File, error) {
	return New(paths, ignoreDotFiles).Read()
}

// A reading is the result of reading the files of a listing.
type reading struct {
	listing    listing
	files      []*rules.File
	err        error
	unopenable []string // paths
}

// read returns false if the files are no longer those of the listing when it is done.
func (w *Watcher) read(l listing) (reading, bool) {
	r := reading{listing: l}
	var faults []error
	for _, e := range l {
		text, err := w.text(e)
		if err != nil {
			if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
				if pathErr.Op == "open" && e.info != nil {
					r.unopenable = append(r.unopenable, e.path)
				}
				err = pathErr.Err // its path is the resolved one, which the user may not know
			}
			faults = append(faults, fmt.Errorf("%s: %w", e.name, err))
			continue
		}
		file, err := rules.Parse(e.name, text)
		r.files, faults = append(r.files, file), append(faults, err)
	}
	if r.err = errors.Join(faults...); r.err != nil {
		r.files = nil
	}
	return r, l.equal(w.scan())
}

func (w *Watcher) text(e entry) ([]byte, error) {
	if e.err != nil {
		return nil, e.err
	}
	if !e.stream {
		return readBounded(open(e.path))
	}
	text, ok := w.streams[e.path]
	if !ok {
		var err error
		if text, err = readBounded(os.Open(e.path)); err != nil {
			return nil, err
		}
		w.streams[e.path] = text
	}
	return text, nil
}

// open does not wait, even if a pipe has taken the file's place since the scan.
func open(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

// readBounded reads one byte more than a rule file may have, so that rules.Parse refuses it.
func readBounded(file *os.File, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, rules.MaxFileBytes+1))
}
