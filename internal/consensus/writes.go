package consensus

import (
	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/internal/consensus/raftlog"
)

// A watchedStore tells Options.Writing of the writes for which raft's main loop waits.
type watchedStore struct {
	*raftlog.Store
	writing func() (done func())
}

// StoreLog appends an entry.
func (s watchedStore) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries.
func (s watchedStore) StoreLogs(entries []*raft.Log) error {
	defer s.writing()()
	return s.Store.StoreLogs(entries)
}

// DeleteRange removes entries.
func (s watchedStore) DeleteRange(first, last uint64) error {
	defer s.writing()()
	return s.Store.DeleteRange(first, last)
}

// Set stores a value.
func (s watchedStore) Set(key, value []byte) error {
	defer s.writing()()
	return s.Store.Set(key, value)
}

// SetUint64 stores a number.
func (s watchedStore) SetUint64(key []byte, value uint64) error {
	defer s.writing()()
	return s.Store.SetUint64(key, value)
}
