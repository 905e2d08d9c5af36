package storage

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// This file remembers which snapshot belongs to an AOF. Nothing in an old backup of this server tells it
// from the hourly snapshot after a crash.
//
// The receipt is removed before a snapshot replaces the last one, and written afterwards. So no crash leaves
// a wrong one. A start does without a receipt, and therefore no failure here is an error.

// A receipt is a file of one line in the AOF's folder.
type receipt struct {
	dbFilename    string // "": there is no receipt
	snapshotNanos int64  // 0: there was no snapshot
	snapshotBytes int64
	writtenNanos  int64 // the store's clock when the receipt was written
	baseNanos     int64 // of the AOF's base at that time
	// mark takes the place of the snapshot's own, since a start may have found out more.
	mark persistence.AOFMark
}

const (
	receiptFormat   = "snapshot %q clock %d bytes %d written %d base %d mark %q\n"
	maxReceiptBytes = 4096
)

func receiptPath(c *config.Config) string {
	return filepath.Join(aofFolder(c), c.AppendFilename+".snapshot")
}

func (r receipt) exists() bool { return r.dbFilename != "" }

func (r receipt) names(snapshot persistence.RDBFacts) bool {
	return r.exists() && r.snapshotNanos == snapshot.ClockNanos && r.snapshotBytes == snapshot.Bytes
}

// readReceipt ignores a receipt for another dbfilename.
func (s *Store) readReceipt(c *config.Config) (r receipt) {
	file, err := s.Disk.Open(receiptPath(c))
	if err != nil {
		return receipt{}
	}
	defer file.Close()
	var mark string
	_, err = fmt.Fscanf(io.LimitReader(file, maxReceiptBytes), receiptFormat,
		&r.dbFilename, &r.snapshotNanos, &r.snapshotBytes, &r.writtenNanos, &r.baseNanos, &mark)
	if err != nil || r.dbFilename != c.DBFilename {
		return receipt{}
	}
	r.mark = persistence.ParseAOFMark(mark)
	return r
}

// writeReceipt vouches for the snapshot that is in place, or for there being none.
func (s *Store) writeReceipt(c *config.Config, mark persistence.AOFMark) {
	snapshot, err := persistence.PeekSnapshot(s.Disk, snapshotPath(c))
	if err != nil && !isMissing(err) {
		return
	}
	r := receipt{
		dbFilename: c.DBFilename, snapshotNanos: snapshot.ClockNanos, snapshotBytes: snapshot.Bytes,
		writtenNanos: s.Clock.Now(), baseNanos: persistence.PeekBase(logPlace(c, s)).ClockNanos, mark: mark,
	}
	old := s.readReceipt(c)
	if old.writtenNanos = r.writtenNanos; old == r { // a start after a clean stop need not write
		return
	}
	text := fmt.Appendf(nil, receiptFormat, r.dbFilename, r.snapshotNanos, r.snapshotBytes, r.writtenNanos, r.baseNanos, r.mark)
	if err := vfs.Replace(s.Disk, receiptPath(c), text); err != nil && !isMissing(err) {
		s.Log.Verbose("Could not record which snapshot belongs to the AOF: %v", err)
		s.removeReceipt(c)
	}
}

func (s *Store) removeReceipt(c *config.Config) {
	if s.Disk.Remove(receiptPath(c)) == nil {
		_ = s.Disk.SyncDir(aofFolder(c))
	}
}
