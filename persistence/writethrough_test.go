package persistence

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func openWriteThrough(t *testing.T, disk vfs.FS, policy Policy) *shop {
	s := openShop(t, onDisk(disk), Settings{Policy: policy})
	s.log.WriteThroughWhen(func() bool { return true })
	return s
}

// reply sets a new key at a replication offset, and does what a server does before it replies.
func (s *shop) reply(offset int64) {
	s.set(0, fmt.Sprint(offset), later)
	_ = s.pass() // the log's Err tells
	s.log.RecordOffset(offset)
	s.log.Flush()
}

// survivesKill verifies that the files, synced or not, have all keys and this offset.
func (s *shop) survivesKill(offset int64) {
	s.t.Helper()
	got, loaded := s.reload()
	sameState(s.t, got, s.state)
	if loaded.Stream.Offset != offset || loaded.Warning() != "" {
		s.t.Errorf("offset %d, want %d; warning %q", loaded.Stream.Offset, offset, loaded.Warning())
	}
}

func TestWriteThroughAcrossRewrites(t *testing.T) {
	for _, policy := range []Policy{Always, EverySecond, No} {
		s := openWriteThrough(t, vfstest.NewDisk(1), policy)
		s.reply(10)
		s.survivesKill(10)
		rewrite, err := s.log.Rewrite(RDBHeader{ClockNanos: s.now})
		must(t, err)
		must(t, rewrite.Write(0, AppendEntry(nil, []byte("10"), later, eviction.Unknown)))
		s.reply(20)
		s.survivesKill(20)
		must(t, rewrite.Finish(nil))
		s.survivesKill(20)
		must(t, s.rewrite())
		s.survivesKill(20)

		s.log.StartOver()
		must(t, s.rewrite())
		s.survivesKill(0)
		s.reply(5)
		s.survivesKill(5)
	}
}

func TestWriteThroughOnFullDisk(t *testing.T) {
	s := openWriteThrough(t, vfstest.NewDisk(1), EverySecond)
	s.reply(1)
	s.disk.SetCapacity(0)
	s.reply(2)
	s.reply(3)
	if _, loaded := s.reload(); loaded.Stream.Offset != 1 || s.log.Stats().WriteErrors != 1 {
		t.Errorf("offset %d after %d failed writes, want 1 and 1", loaded.Stream.Offset, s.log.Stats().WriteErrors)
	}
	s.disk.SetCapacity(-1)
	s.wait(2 * second)
	s.disk.Crash()
	s.survivesKill(3)
}

// Whatever a power cut leaves, the offset claims no change that is lost.
func TestOffsetAfterPowerCut(t *testing.T) {
	for seed := range uint64(testenv.Size(50, 2000)) {
		s := openWriteThrough(t, vfstest.NewDisk(seed), EverySecond)
		before := s.log.Stats().Syncs
		for offset := range int64(29) {
			s.reply(offset + 1)
			s.wait(second / 10)
		}
		if syncs := s.log.Stats().Syncs - before; syncs != 3 {
			t.Fatalf("%d syncs in three seconds", syncs)
		}
		s.disk.Crash()
		if got, loaded := s.reload(); loaded.Stream.Offset != int64(len(got.tats)) || len(got.tats) < 21 {
			t.Fatalf("seed %d: offset %d with %d keys", seed, loaded.Stream.Offset, len(got.tats))
		}
	}
}

// A slowSyncFS makes one sync wait for its result.
type slowSyncFS struct {
	vfs.FS
	armed  atomic.Bool
	began  chan struct{}
	result chan error
}

type slowSyncFile struct {
	vfs.File
	fs *slowSyncFS
}

func (fs *slowSyncFS) Create(name string) (vfs.File, error) {
	file, err := fs.FS.Create(name)
	return slowSyncFile{file, fs}, err
}

func (fs *slowSyncFS) Names(name string, file vfs.File) (bool, error) {
	return fs.FS.Names(name, file.(slowSyncFile).File)
}

func (f slowSyncFile) Sync() error {
	if f.fs.armed.Swap(false) {
		close(f.fs.began)
		return <-f.fs.result
	}
	return f.File.Sync()
}

func TestWriteThroughDuringSync(t *testing.T) {
	for _, result := range []error{nil, syscall.EIO} {
		disk := &slowSyncFS{FS: vfstest.NewDisk(1), began: make(chan struct{}), result: make(chan error)}
		s := openWriteThrough(t, disk, EverySecond)
		s.reply(1)
		before := s.log.Position()
		disk.armed.Store(true)
		var ticking sync.WaitGroup
		ticking.Go(func() { s.log.Tick(now + second) })
		<-disk.began
		s.reply(2)
		s.survivesKill(2)
		if s.log.IsSynced(before) {
			t.Error("a running sync counts as done")
		}
		disk.result <- result
		ticking.Wait()
		if s.log.IsSynced(before) != (result == nil) || s.log.IsSynced(s.log.Position()) || s.log.Err() != result {
			t.Errorf("after a sync with result %v: earlier write synced %v, later one %v, error %v",
				result, s.log.IsSynced(before), s.log.IsSynced(s.log.Position()), s.log.Err())
		}
		s.reply(3)
		must(t, s.rewrite())
		s.survivesKill(3)
	}
}

// A watchedFS calls a function before each sync of a file or a folder.
type watchedFS struct {
	vfs.FS
	syncs func()
}

type watchedFile struct {
	vfs.File
	fs *watchedFS
}

func (fs *watchedFS) Create(name string) (vfs.File, error) {
	file, err := fs.FS.Create(name)
	return watchedFile{file, fs}, err
}

func (fs *watchedFS) Names(name string, file vfs.File) (bool, error) {
	return fs.FS.Names(name, file.(watchedFile).File)
}

func (fs *watchedFS) SyncDir(dir string) error {
	fs.syncs()
	return fs.FS.SyncDir(dir)
}

func (f watchedFile) Sync() error {
	f.fs.syncs()
	return f.File.Sync()
}

// Of a rewrite's syncs, replies wait only for the last one of the old increment. What is answered
// during the others survives, and the log does not take its own changes for another program's.
func TestRepliesDuringRewrite(t *testing.T) {
	disk := &watchedFS{FS: vfstest.NewDisk(1), syncs: func() {}}
	s := openWriteThrough(t, disk, EverySecond)
	offset, waits := int64(0), 0
	disk.syncs = func() {
		if s.log.busy {
			waits++
			return
		}
		offset++
		s.reply(offset)
		s.survivesKill(offset)
		s.log.lookNanos, s.log.syncNanos = 0, s.now // a look is due, and no sync
		s.log.Tick(s.now)
	}
	rewrite, err := s.log.Rewrite(RDBHeader{ClockNanos: s.now})
	must(t, err)
	if waits != 1 {
		t.Errorf("replies wait for %d syncs at the start, want only that of the old increment", waits)
	}
	for key := range offset {
		must(t, rewrite.Write(0, AppendEntry(nil, fmt.Append(nil, key+1), later, eviction.Unknown)))
	}
	waits = 0
	must(t, rewrite.Finish(nil))
	if waits != 0 || s.log.Err() != nil {
		t.Errorf("replies wait for %d syncs at the end; error %v", waits, s.log.Err())
	}
	s.survivesKill(offset)
}

// An increment that fails while the base is being listed still calls for another rewrite.
func TestIncrementFailsAtTheEndOfRewrite(t *testing.T) {
	for at := range 7 {
		memory := vfstest.NewDisk(1)
		disk := &watchedFS{FS: memory, syncs: func() {}}
		s := openWriteThrough(t, disk, EverySecond)
		rewrite, err := s.log.Rewrite(RDBHeader{ClockNanos: s.now})
		must(t, err)
		s.reply(1)
		syncs := 0
		disk.syncs = func() {
			if syncs++; syncs == at+1 {
				memory.FailWith(func(vfstest.Operation) error { return syscall.EIO }) // it can't be cut back either
				s.reply(2)
				memory.FailWith(nil)
			}
		}
		_ = rewrite.Finish(nil) // it fails unless the base was being listed already
		if s.log.Err() == nil || !s.log.RewriteDue(s.now+maxRewriteDelay) {
			t.Fatalf("sync %d of %d: error %v, and no rewrite is due", at+1, syncs, s.log.Err())
		}
		s.reload() // the files still load
		must(t, s.rewrite())
		s.survivesKill(2)
	}
}
