package persistence

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

func TestStopLeavesRedisFormats(t *testing.T) {
	s, _ := blocks(t, 3)
	s.log.RecordOffset(7)
	must(t, s.stop())
	want := "file appendonly.aof.2.base.rdb seq 2 type b\nfile appendonly.aof.2.incr.aof seq 2 type i\n"
	if got := s.file("appendonly.aof.manifest"); got != want || s.file("appendonly.aof.2.incr.aof") != "" || IsCompact(s.place) {
		t.Errorf("%q, want %q and an empty increment", got, want)
	}
	next := openShop(t, s.place, Settings{Policy: Always})
	sameState(t, next.state, s.state)
	next.set(0, "next", later)
	must(t, next.pass())
	if got, _ := next.reload(); len(got.tats) != 4 || !IsCompact(s.place) {
		t.Errorf("%v in %s", got.tats, next.file("appendonly.aof.manifest"))
	}
}

// Whichever operation fails, a start finds all keys, also after a power cut.
func TestStopThatFailsLosesNothing(t *testing.T) {
	for failing, isReached := 0, true; isReached; failing++ {
		for _, lasts := range []bool{false, true} {
			s, _ := blocks(t, 3)
			count := 0
			s.disk.FailWith(func(vfstest.Operation) error {
				if count++; count == failing+1 || lasts && count > failing {
					return syscall.EIO
				}
				return nil
			})
			err := s.stop()
			s.disk.FailWith(nil)
			if isReached = count > failing; err == nil && IsCompact(s.place) {
				t.Errorf("operation %d: no error, but %s", failing, s.file("appendonly.aof.manifest"))
			}
			got, _ := s.reload()
			sameState(t, got, s.state)
			s.disk.Crash()
			got, _ = s.reload()
			sameState(t, got, s.state)
		}
	}
}

func TestLastRewriteKeepsALateChange(t *testing.T) {
	s, _ := blocks(t, 1)
	err := s.rewriteUntil(func(r *Rewrite) error {
		s.set(0, "late", later)
		must(t, s.pass())
		return r.FinishLast()
	})
	must(t, s.log.Close())
	got, _ := s.reload()
	sameState(t, got, s.state)
	if !errors.Is(err, errNotLast) || !strings.Contains(s.file("appendonly.aof.manifest"), "type c") {
		t.Error(err)
	}
}
