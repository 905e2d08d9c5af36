package persistence

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// After a power cut, the files have exactly the changes of their revision, and no less than SavedRevision.
func TestRevisionAfterPowerCut(t *testing.T) {
	for seed := range 90 {
		policy := Policy(seed % 3)
		s := openShop(t, onDisk(vfstest.NewDisk(uint64(seed))), Settings{Policy: policy})
		current := revision.Parse("abc:7:0")
		s.log.RecordRevisions(func() revision.Revision { return current })
		s.log.WriteThroughWhen(func() bool { return true })
		for i := 1; i <= 20+seed/3; i++ {
			s.set(0, fmt.Sprint("key", i), later)
			current.Offset++
			s.wait(second / 5)
			if i%30 == 0 {
				must(t, s.rewrite())
			}
		}
		saved := s.log.SavedRevision()
		if policy != No && saved.Offset < current.Offset-10 {
			t.Fatalf("seed %d: only %v of %v is saved", seed, saved, current)
		}
		s.disk.Crash()
		if got, loaded := s.reload(); int64(len(got.tats)) != loaded.Revision.Offset || !loaded.Revision.Includes(saved) {
			t.Fatalf("seed %d: %d keys at %v, after %v was saved", seed, len(got.tats), loaded.Revision, saved)
		}
	}
}

func TestRevisionWithoutChange(t *testing.T) {
	for _, isFull := range []bool{false, true} {
		s := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{Policy: EverySecond})
		s.log.RecordRevisions(func() revision.Revision { return revision.Parse("abc:7:9") })
		if isFull {
			s.disk.SetCapacity(0)
		}
		s.wait(2 * second)
		name := s.log.disk.current.name
		must(t, s.log.Close())
		isWritten := strings.HasSuffix(s.file(name), "\x09\xbc\x15\x07\x09\x00")
		if _, loaded := s.reload(); isWritten == isFull || loaded.Revision != s.log.SavedRevision() {
			t.Errorf("full %t: loads %v, saved %v, from %q", isFull, loaded.Revision, s.log.SavedRevision(), s.file(name))
		}
	}
}

// A snapshot has the changes outside the cluster too: in its one field, or in the second one of earlier releases.
func TestRevisionInSnapshot(t *testing.T) {
	want := revision.Parse("abc:7:9+8")
	for _, hasSecondField := range []bool{false, true} {
		var file bytes.Buffer
		header := RDBHeader{Revision: want}
		if hasSecondField {
			header.Revision = want.InCluster()
		}
		w := NewRDBWriter(&file, header)
		if hasSecondField {
			w.aux("cellserver-alone", want.String())
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if r, _ := readMetadata(&file); r.found.Revision != want || want.Alone != 8 {
			t.Errorf("with a second field %t: got %v, want %v", hasSecondField, r.found.Revision, want)
		}
	}
}
