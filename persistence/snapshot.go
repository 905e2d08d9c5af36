package persistence

import "github.com/cellserver/cellserver/internal/sys/vfs"

// Snapshot is an RDB file being written. Until Finish puts it in place, its name refers to the old file, which stays intact.
// Only one goroutine may use it.
type Snapshot struct {
	file   *vfs.Replacement
	writer *RDBWriter
}

// NewSnapshot begins a snapshot. The caller must keep other processes from beginning one at that path.
func NewSnapshot(fsys vfs.FS, path string, header RDBHeader) (*Snapshot, error) {
	file, err := vfs.NewReplacement(fsys, path)
	if err != nil {
		return nil, err
	}
	return &Snapshot{file: file, writer: NewRDBWriter(file, header)}, nil
}

// Write writes entries of a database, made by AppendEntry. After an error, the snapshot must be aborted.
func (s *Snapshot) Write(db int, entries []byte) error { return s.writer.Write(db, entries) }

// ReplaceHistory gives the header's StreamPlace another ID, after all entries.
func (s *Snapshot) ReplaceHistory(id string) { s.writer.aux(auxStreamID, id) }

// Finish puts the snapshot in place. If it returns without an error, the snapshot is on disk; after an error, either the old
// one or the new one is in place, and intact.
func (s *Snapshot) Finish() error {
	if err := s.writer.Close(); err != nil {
		s.Abort()
		return err
	}
	return s.file.Finish()
}

// Abort discards the snapshot.
func (s *Snapshot) Abort() { s.file.Abort() }
