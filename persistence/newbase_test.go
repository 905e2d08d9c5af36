package persistence

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// A rewrite lists its increment without syncing the folder. Whatever calls a change in that increment
// safe must therefore have synced the folder too.
func TestSyncedChangeInNewIncrement(t *testing.T) {
	for _, c := range []struct {
		name   string
		policy Policy
		change func(*shop)
	}{
		{"reply under always", Always, func(s *shop) { s.reply(2) }},
		{"background sync", EverySecond, func(s *shop) { s.reply(2); s.wait(2 * second) }},
		{"close", No, func(s *shop) { s.reply(2); must(s.t, s.log.Close()) }},
		{"reply after a kill", Always, func(s *shop) {
			must(s.t, s.log.disk.unlock())
			*s = *openShop(s.t, s.place, Settings{Policy: Always})
			s.reply(2)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := range uint64(20) {
				s := openWriteThrough(t, vfstest.NewDisk(seed), c.policy)
				s.reply(1)
				_, err := s.log.Rewrite(RDBHeader{ClockNanos: s.now})
				must(t, err)
				c.change(s)
				s.disk.Crash()
				got, _ := s.reload()
				sameState(t, got, s.state)
			}
		})
	}
}

func TestFolderIsSyncedOnceForAnIncrement(t *testing.T) {
	for _, policy := range []Policy{Always, EverySecond} {
		s := openWriteThrough(t, vfstest.NewDisk(1), policy)
		_, err := s.log.Rewrite(RDBHeader{ClockNanos: s.now})
		must(t, err)
		syncs := 0
		s.disk.FailWith(func(op vfstest.Operation) error {
			if op.Kind == vfstest.OpSyncDir {
				syncs++
			}
			return nil
		})
		for offset := range int64(3) {
			s.reply(offset + 1)
			s.wait(2 * second)
		}
		if syncs != 1 {
			t.Errorf("%v: the folder was synced %d times", policy, syncs)
		}
	}
}

// If the folder's sync fails, nothing in the new increment counts as safe, and a rewrite makes up for it.
func TestFolderOfNewIncrementFails(t *testing.T) {
	for seed := range uint64(20) {
		s := openWriteThrough(t, vfstest.NewDisk(seed), EverySecond)
		s.reply(1)
		rewrite, err := s.log.Rewrite(RDBHeader{ClockNanos: s.now})
		must(t, err)
		s.reply(2)
		failOn(s.disk, vfstest.OpSyncDir, "")
		s.wait(2 * second)
		s.disk.FailWith(nil)
		if s.log.Err() == nil || s.log.IsSynced(s.log.Position()) || rewrite.Finish(nil) == nil {
			t.Fatalf("the failure went unnoticed: error %v", s.log.Err())
		}
		s.survivesKill(2)
		must(t, s.rewrite())
		s.disk.Crash()
		got, _ := s.reload()
		sameState(t, got, s.state)
	}
}

// A rewrite that cannot begin leaves no file behind, since the disk may be full.
func TestFailedStartOfRewriteLeavesNoFile(t *testing.T) {
	for _, failure := range []vfstest.Operation{
		{Kind: vfstest.OpCreate, Name: "manifest"}, {Kind: vfstest.OpWrite, Name: "manifest"}, {Kind: vfstest.OpSync, Name: "manifest"},
		{Kind: vfstest.OpWrite, Name: "1.incr.aof"},
	} {
		s := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{Policy: EverySecond})
		before, err := s.disk.List(s.place.folder())
		must(t, err)
		s.set(0, "queued", later)
		s.shard("queued").Append()
		s.disk.FailWith(func(op vfstest.Operation) error {
			if op.Kind == failure.Kind && strings.HasSuffix(op.Name, failure.Name) {
				return syscall.ENOSPC
			}
			return nil
		})
		if _, err := s.log.Rewrite(RDBHeader{ClockNanos: s.now}); err == nil {
			t.Fatalf("%v: the rewrite began", failure)
		}
		after, err := s.disk.List(s.place.folder())
		must(t, err)
		if !slices.Equal(after, before) {
			t.Errorf("%v: the folder has %q, want %q", failure, after, before)
		}
	}
}

// A full resync ends a replica's rewrite. Nothing is wrong with the disk then, so the next may begin at once.
func TestResyncDuringARewriteIsNoFailure(t *testing.T) {
	s, _ := blocks(t, 1)
	r, err := s.log.Rewrite(RDBHeader{})
	must(t, err)
	s.log.StartOver()
	if err := r.Finish(nil); err != ErrSwapped || s.log.Err() != nil || s.log.Stats().LastRewriteFail != nil || !s.log.RewriteDue(s.now) {
		t.Errorf("the rewrite ends with %v, and the log has %v and %+v", err, s.log.Err(), s.log.Stats())
	}
	must(t, s.rewrite())
	got, _ := s.reload()
	sameState(t, got, s.state)
}
