package persistence

import (
	"path/filepath"
	"testing"

	"github.com/cellserver/cellserver/internal/vfs"
)

// Two servers that were started in one folder save at once when both are told to stop.
func TestTwoSnapshotsAtOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "dump.rdb")
	var snapshots []*Snapshot
	for db := range 2 {
		s, err := NewSnapshot(vfs.OS{}, path, RDBHeader{ClockNanos: now})
		must(t, err)
		must(t, s.Write(db, AppendEntry(nil, []byte("k"), later)))
		snapshots = append(snapshots, s)
	}
	for db, s := range snapshots {
		must(t, s.Finish())
		got, want := newState(), newState()
		want.Store(db, []byte("k"), later)
		_, err := LoadSnapshot(vfs.OS{}, path, loadOptions, got)
		must(t, err)
		sameState(t, got, want)
	}
}
