package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/cellserver/cellserver/internal/vfs"
)

type listingSink struct {
	Sink
	calls []string
}

func (s *listingSink) add(words ...any)                  { s.calls = append(s.calls, fmt.Sprintf("%v", words)) }
func (s *listingSink) Store(db int, key []byte, _ int64) { s.add("store", db, string(key)) }
func (s *listingSink) Flush(db int)                      { s.add("flush", db) }
func (s *listingSink) Swap(a, b int)                     { s.add("swap", a, b) }

func TestDeprecatedLogMethods(t *testing.T) {
	const now, tat = 1.8e18, 1.9e18
	place := Place{FS: vfs.OS{}, Dir: t.TempDir(), DirName: "aof", FileName: "aof"}
	log, err := OpenLog(place, Settings{}, nil, now)
	if err != nil {
		t.Fatal(err)
	}
	rewrite, err := log.Rewrite(RDBHeader{ClockNanos: now})
	if err == nil {
		err = rewrite.Finish()
	}
	var batch Batch
	batch.Set(1, 1, []byte("forgotten"), tat)
	batch.Set(2, 2, []byte("kept"), tat)
	batch.Forget(1)
	log.FlushDatabase(1)
	log.Append(&batch)
	log.SwapDatabases(2, 3)
	if err := errors.Join(err, log.Close()); err != nil {
		t.Fatal(err)
	}
	var sink listingSink
	_, err = LoadLog(place, LoadOptions{NowNanos: now, Databases: 16}, &sink)
	if want := []string{"[flush 1]", "[store 2 kept]", "[swap 2 3]"}; err != nil || !slices.Equal(sink.calls, want) {
		t.Errorf("got %q, %v; want %q", sink.calls, err, want)
	}
}

func TestDeprecatedRDBHints(t *testing.T) {
	var file bytes.Buffer
	w := NewRDBWriter(&file, RDBHeader{ClockNanos: 1.8e18, UsedBytes: 123456789012})
	w.Database(3, 1)
	if err := errors.Join(w.Write(3, AppendEntry(nil, []byte("k"), 1.9e18)), w.Close()); err != nil {
		t.Fatal(err)
	}
	for _, want := range [][]byte{[]byte("used-mem\x0c123456789012"), {opSelectDB, 3, opResizeDB, 1, 1}} {
		if !bytes.Contains(file.Bytes(), want) {
			t.Errorf("%q is not in %q", want, file.Bytes())
		}
	}
	var sink listingSink
	_, _, err := ReadRDB(&file, RDBOptions{NowNanos: 1.8e18, Databases: 16}, sink.Store)
	if err != nil || !slices.Equal(sink.calls, []string{"[store 3 k]"}) {
		t.Errorf("got %q, %v", sink.calls, err)
	}
}

func TestDeprecatedSkipped(t *testing.T) {
	found := Found{OtherTypes: 1, OtherStrings: 2, LongKeys: 4, Functions: 8, Expired: 16, Entries: 32}
	if got := found.Skipped(); got != 15 {
		t.Errorf("got %d, want 15", got)
	}
}
