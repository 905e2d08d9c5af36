package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openWith opens a new file that has this content.
func openWith(t *testing.T, content []byte) *Store {
	t.Helper()
	path := filepath.Join(t.TempDir(), "log.db")
	must(t, os.WriteFile(path, content, 0o600))
	s, err := Open(path, time.Second)
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}

// dump lists every bucket, key and value of the file.
func dump(t *testing.T, s *Store) (lines []string) {
	t.Helper()
	must(t, s.db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
			return bucket.ForEach(func(key, value []byte) error {
				lines = append(lines, fmt.Sprintf("%s %q %q\n", name, key, value))
				return nil
			})
		})
	}))
	return lines
}

// TestFormatOfRelease copies a log that 0.9.0 wrote through the methods of a Store. If the copy has
// the same bytes, each release reads what the other writes.
func TestFormatOfRelease(t *testing.T) {
	content, err := os.ReadFile("../../../compat_test/upgrade/testdata/cf119655/node0/nodes.conf.raft/log.db")
	must(t, err)
	old, copied := openWith(t, content), openWith(t, nil)
	last, err := old.LastIndex()
	if err != nil || last == 0 {
		t.Fatalf("the last index is %d, %v; want entries", last, err)
	}
	for index := range last {
		var entry raft.Log
		must(t, old.GetLog(index+1, &entry))
		must(t, copied.StoreLog(&entry))
	}
	for _, key := range []string{"CurrentTerm", "LastVoteTerm"} {
		term, err := old.GetUint64([]byte(key))
		if err != nil || term == 0 || term > 100 {
			t.Fatalf("%s is %d, %v; want the term of a young cluster", key, term, err)
		}
		must(t, copied.SetUint64([]byte(key), term))
	}
	for _, key := range []string{"LastVoteCand", "Reserve"} {
		value, err := old.Get([]byte(key))
		must(t, err)
		must(t, copied.Set([]byte(key), value))
	}
	if got, want := dump(t, copied), dump(t, old); !slices.Equal(got, want) {
		t.Errorf("the copy has\n%s\nwant\n%s", got, want)
	}
}

func TestDeleteRange(t *testing.T) {
	const count = 600 // several pages, and indexes of more than one byte
	for _, c := range []struct{ from, to, wantFirst, wantLast uint64 }{
		{1, 300, 301, count},
		{300, count, 1, 299},
		{7, 7, 1, count},
		{count + 1, count + 9, 1, count},
		{0, math.MaxUint64, 0, 0},
	} {
		s := openWith(t, nil)
		var entries []*raft.Log
		for index := range uint64(count) {
			entries = append(entries, &raft.Log{Index: index + 1, Data: fmt.Append(nil, index+1)})
		}
		must(t, s.StoreLogs(entries))
		must(t, s.DeleteRange(c.from, c.to))

		first, firstErr := s.FirstIndex()
		last, lastErr := s.LastIndex()
		must(t, errors.Join(firstErr, lastErr))
		if first != c.wantFirst || last != c.wantLast {
			t.Errorf("without %d to %d, the log goes from %d to %d, want %d to %d", c.from, c.to, first, last, c.wantFirst, c.wantLast)
		}
		for _, want := range entries {
			var got raft.Log
			err := s.GetLog(want.Index, &got)
			isDeleted := c.from <= want.Index && want.Index <= c.to
			if isDeleted != errors.Is(err, raft.ErrLogNotFound) || (!isDeleted && !bytes.Equal(got.Data, want.Data)) {
				t.Fatalf("without %d to %d, entry %d is %q, %v", c.from, c.to, want.Index, got.Data, err)
			}
		}
	}
}

func TestMissingAndDamagedNumber(t *testing.T) {
	s, key := openWith(t, nil), []byte("CurrentTerm")
	if _, err := s.GetUint64(key); err == nil || err.Error() != "not found" {
		t.Errorf(`a missing number gives %v, want "not found", which raft looks for`, err)
	}
	must(t, s.Set(key, []byte("short")))
	if _, err := s.GetUint64(key); err == nil || errors.Is(err, errNoValue) {
		t.Errorf("a damaged number gives %v, want an error that stops raft", err)
	}
}
