package persistence

import (
	"cmp"

	"github.com/cellserver/cellserver/internal/sys/longlock"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// A baseFile is the temporary file of a rewrite. A rewrite can outlive its log, and the next log in
// the folder uses the same name. So once discard has returned, no method touches the file or its name.
type baseFile struct {
	fsys vfs.FS

	mu   longlock.Mutex
	file vfs.File // nil once it is closed
	path string   // empty once it is discarded
}

func createBaseFile(fsys vfs.FS, path string) (*baseFile, error) {
	file, err := fsys.Create(path)
	if err != nil {
		return nil, err
	}
	return &baseFile{fsys: fsys, file: file, path: path}, nil
}

// Write appends to the file.
func (b *baseFile) Write(data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.file == nil {
		return 0, ErrClosed
	}
	return b.file.Write(data)
}

// finish syncs and closes the file.
func (b *baseFile) finish() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.file == nil {
		return ErrClosed
	}
	err := cmp.Or(b.file.Sync(), b.file.Close())
	b.file = nil
	return err
}

// discard closes the file and removes its temporary name. Any goroutine may call it, also repeatedly.
func (b *baseFile) discard() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.file != nil {
		_ = b.file.Close()
	}
	if b.path != "" {
		_ = b.fsys.Remove(b.path) // if it remains, the next rewrite empties it
	}
	b.file, b.path = nil, ""
}
