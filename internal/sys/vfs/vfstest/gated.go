package vfstest

import "github.com/cellserver/cellserver/internal/sys/vfs"

// Gated is a file system whose changes must first pass a gate, which may wait or fail. Tests use it for
// a disk that is slow or hangs. Reading goes on, as on a frozen file system.
type Gated struct {
	vfs.FS
	Gate func(Kind) error
}

func (g Gated) pass(kind Kind, change func() error) error {
	if err := g.Gate(kind); err != nil {
		return err
	}
	return change()
}

func (g Gated) open(kind Kind, open func(string) (vfs.File, error), name string) (vfs.File, error) {
	if err := g.Gate(kind); err != nil {
		return nil, err
	}
	file, err := open(name)
	if err != nil {
		return nil, err
	}
	return gatedFile{file, g}, nil
}

// Create opens a file for writing, and creates or empties it.
func (g Gated) Create(name string) (vfs.File, error) { return g.open(OpCreate, g.FS.Create, name) }

// Append opens an existing file for writing at its end.
func (g Gated) Append(name string) (vfs.File, error) { return g.open(OpOpen, g.FS.Append, name) }

// Rename gives a file another name.
func (g Gated) Rename(oldName, newName string) error {
	return g.pass(OpRename, func() error { return g.FS.Rename(oldName, newName) })
}

// Link gives a file a second name.
func (g Gated) Link(name, second string) error {
	return g.pass(OpLink, func() error { return g.FS.Link(name, second) })
}

// Remove removes a file's name.
func (g Gated) Remove(name string) error {
	return g.pass(OpRemove, func() error { return g.FS.Remove(name) })
}

// MakeDir creates a folder unless it exists.
func (g Gated) MakeDir(name string) error {
	return g.pass(OpMakeDir, func() error { return g.FS.MakeDir(name) })
}

// SyncDir waits until the names in a folder are on disk.
func (g Gated) SyncDir(dir string) error {
	return g.pass(OpSyncDir, func() error { return g.FS.SyncDir(dir) })
}

// Names reports whether the name refers to a file that g has opened.
func (g Gated) Names(name string, file vfs.File) (bool, error) {
	if gated, is := file.(gatedFile); is {
		file = gated.File
	}
	return g.FS.Names(name, file)
}

type gatedFile struct {
	vfs.File
	of Gated
}

func (f gatedFile) Write(data []byte) (int, error) {
	if err := f.of.Gate(OpWrite); err != nil {
		return 0, err
	}
	return f.File.Write(data)
}

func (f gatedFile) Sync() error { return f.of.pass(OpSync, f.File.Sync) }

func (f gatedFile) Truncate(size int64) error {
	return f.of.pass(OpTruncate, func() error { return f.File.Truncate(size) })
}
