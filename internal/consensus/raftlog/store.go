package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

var (
	entriesBucket = []byte("logs")
	valuesBucket  = []byte("conf")
)

// errNoValue must have exactly this text, which is how raft tells a missing value from a failure.
var errNoValue = errors.New("not found")

// A Store is a raft.LogStore and a raft.StableStore. It is safe for concurrent use. Like bbolt, it
// may panic if its file is damaged.
type Store struct {
	db       *bbolt.DB
	encoding codec.MsgpackHandle
}

// Open opens or creates the file, and locks it. If another process still has the lock after
// lockTimeout, the error is bbolt's ErrTimeout.
func Open(path string, lockTimeout time.Duration) (*Store, error) {
	options := *bbolt.DefaultOptions
	options.Timeout = lockTimeout
	db, err := bbolt.Open(path, 0o600, &options)
	if err != nil {
		return nil, err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		_, entriesErr := tx.CreateBucketIfNotExists(entriesBucket)
		_, valuesErr := tx.CreateBucketIfNotExists(valuesBucket)
		return errors.Join(entriesErr, valuesErr)
	})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	s := &Store{db: db}
	s.encoding.TimeNotBuiltin = true
	return s, nil
}

// Close releases the file.
func (s *Store) Close() error { return s.db.Close() }

// FreeBytes returns the size of the unused pages, which the store fills before it enlarges the file.
func (s *Store) FreeBytes() int { return s.db.Stats().FreeAlloc }

// FirstIndex returns the index of the oldest entry, or 0 if there is none.
func (s *Store) FirstIndex() (uint64, error) { return s.indexAt((*bbolt.Cursor).First) }

// LastIndex returns the index of the newest entry, or 0 if there is none.
func (s *Store) LastIndex() (uint64, error) { return s.indexAt((*bbolt.Cursor).Last) }

func (s *Store) indexAt(move func(*bbolt.Cursor) (key, value []byte)) (index uint64, err error) {
	err = s.db.View(func(tx *bbolt.Tx) (err error) {
		if key, _ := move(tx.Bucket(entriesBucket).Cursor()); key != nil {
			index, err = decodeNumber(key)
		}
		return err
	})
	return index, err
}

// GetLog reads an entry, or returns raft.ErrLogNotFound.
func (s *Store) GetLog(index uint64, entry *raft.Log) error {
	encoded, err := s.read(entriesBucket, encodeNumber(index), raft.ErrLogNotFound)
	if err != nil {
		return err
	}
	return codec.NewDecoderBytes(encoded, &s.encoding).Decode(entry)
}

// StoreLog writes an entry.
func (s *Store) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs writes all of the entries or none.
func (s *Store) StoreLogs(entries []*raft.Log) error {
	return s.db.Update(func(tx *bbolt.Tx) error {
		for _, entry := range entries {
			var encoded []byte // not reused, because bbolt refers to it until the commit
			if err := codec.NewEncoderBytes(&encoded, &s.encoding).Encode(entry); err != nil {
				return err
			}
			if err := tx.Bucket(entriesBucket).Put(encodeNumber(entry.Index), encoded); err != nil {
				return err
			}
		}
		return nil
	})
}

// DeleteRange removes the entries from first to last, including both.
func (s *Store) DeleteRange(first, last uint64) error {
	return s.db.Update(func(tx *bbolt.Tx) error {
		// A cursor can skip keys if its bucket changes, so the keys are listed before any is deleted.
		var keys [][]byte
		bucket, end := tx.Bucket(entriesBucket), encodeNumber(last)
		cursor := bucket.Cursor()
		for key, _ := cursor.Seek(encodeNumber(first)); key != nil && bytes.Compare(key, end) <= 0; key, _ = cursor.Next() {
			keys = append(keys, key)
		}
		for _, key := range keys {
			if err := bucket.Delete(key); err != nil {
				return err
			}
		}
		return nil
	})
}

// Set stores a value.
func (s *Store) Set(key, value []byte) error {
	return s.db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(valuesBucket).Put(key, value) })
}

// Get returns a value, or the error "not found".
func (s *Store) Get(key []byte) ([]byte, error) { return s.read(valuesBucket, key, errNoValue) }

// SetUint64 stores a number.
func (s *Store) SetUint64(key []byte, value uint64) error { return s.Set(key, encodeNumber(value)) }

// GetUint64 returns a number, or the error "not found".
func (s *Store) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	return decodeNumber(value)
}

// read returns a copy of a value, because bbolt's own bytes are valid only during the transaction.
func (s *Store) read(bucket, key []byte, ifMissing error) (value []byte, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		if value = bytes.Clone(tx.Bucket(bucket).Get(key)); value == nil {
			return ifMissing
		}
		return nil
	})
	return value, err
}

func encodeNumber(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func decodeNumber(encoded []byte) (uint64, error) {
	if len(encoded) != 8 {
		return 0, fmt.Errorf("a number has %d bytes instead of 8", len(encoded))
	}
	return binary.BigEndian.Uint64(encoded), nil
}
