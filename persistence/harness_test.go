package persistence

import (
	"errors"
	"slices"
	"testing"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var testPlace = Place{Dir: ".", DirName: "appendonlydir", FileName: "appendonly.aof"}

// a shop is a server as persistence sees it: two shards, a keyspace, a log.
type shop struct {
	t      testing.TB
	place  Place
	disk   *vfstest.Disk
	log    *Log
	state  *state
	shards [2]*ShardLog
	now    int64
}

// openShop starts a server on what is in the place, and does the first rewrite if the log waits for one.
func openShop(t testing.TB, at Place, settings Settings) *shop {
	t.Helper()
	s := &shop{t: t, place: at, state: newState(), now: now}
	s.disk, _ = at.FS.(*vfstest.Disk)
	loaded, err := LoadLog(at, loadOptions, s.state)
	if loaded == nil && err == nil || loaded != nil && err != nil && loaded.manifest == nil {
		t.Fatal(loaded, err)
	}
	if err != nil {
		loaded = nil
	}
	s.follow(OpenLog(at, settings, loaded, s.now))
	if s.log.RewriteDue(s.now) {
		must(t, s.rewrite())
	}
	return s
}

// follow has the shards tell a log that was just opened.
func (s *shop) follow(log *Log, err error) {
	s.t.Helper()
	must(s.t, err)
	s.log, s.shards = log, [2]*ShardLog{log.Shard(true), log.Shard(false)}
}

var loadOptions = LoadOptions{NowNanos: now, Databases: 16, TruncatedOK: true}

func onDisk(disk vfs.FS) Place {
	at := testPlace
	at.FS = disk
	return at
}

// hashOf is poor on purpose.
func hashOf(key string) uint64 {
	h := uint64(0)
	for _, c := range []byte(key) {
		h = h*31 + uint64(c)
	}
	return h
}

func (s *shop) shard(key string) *ShardLog { return s.shards[hashOf(key)%2] }

func (s *shop) set(db int, key string, tat int64) {
	s.state.tats[place{db, key}] = tat
	s.shard(key).Set(db, hashOf(key), []byte(key), tat)
}

func (s *shop) del(db int, key string) {
	delete(s.state.tats, place{db, key})
	s.shard(key).Delete(db, hashOf(key), []byte(key))
}

func (s *shop) flush(db int) {
	s.state.Flush(db)
	for _, shard := range slices.Backward(s.shards[:]) {
		shard.Flush(db)
	}
}

func (s *shop) swap(a, b int) {
	s.state.Swap(a, b)
	for _, shard := range slices.Backward(s.shards[:]) {
		shard.Swap(a, b)
	}
}

// pass ends a pass of both loops.
func (s *shop) pass() error {
	for _, shard := range s.shards {
		shard.Collect(s.now)
	}
	return s.log.Commit(s.log.Position())
}

// wait lets time pass, with loops that are idle.
func (s *shop) wait(nanos int64) {
	const tick = 100e6
	for end := s.now + nanos; s.now < end; {
		s.now += tick
		s.log.Tick(s.now)
		_ = s.pass() // the log's Err tells
	}
	s.log.Tick(s.now)
}

// rewrite does a rewrite at once.
func (s *shop) rewrite() error {
	return s.rewriteUntil(func(r *Rewrite) error { return r.Finish(nil) })
}

// stop ends the log as a server does.
func (s *shop) stop() error { return errors.Join(s.rewriteUntil((*Rewrite).FinishLast), s.log.Close()) }

func (s *shop) rewriteUntil(finish func(*Rewrite) error) error {
	r, err := s.log.Rewrite(RDBHeader{ClockNanos: s.now})
	if err != nil {
		return err
	}
	for _, p := range s.state.names() {
		entry := AppendEntry(nil, []byte(p.key), s.state.tats[p], eviction.Unknown)
		if found, isText := s.state.texts[p]; isText {
			entry = AppendStringEntry(nil, []byte(p.key), []byte(found.value), found.expiry, eviction.Unknown)
		}
		if err := r.Write(p.db, entry); err != nil {
			r.Abort(err)
			return err
		}
	}
	return finish(r)
}

// reload loads what is on disk.
func (s *shop) reload() (*state, *Loaded) {
	s.t.Helper()
	got := newState()
	loaded, err := LoadLog(s.place, loadOptions, got)
	if err != nil {
		s.t.Fatal(err)
	}
	return got, loaded
}

// file returns the content of a file of the log.
func (s *shop) file(name string) string {
	s.t.Helper()
	return string(readFile(s.t, s.place.FS, s.place.path(name)))
}

func readFile(t testing.TB, fsys vfs.FS, path string) []byte {
	t.Helper()
	file, size, err := openSized(fsys, path)
	must(t, err)
	defer file.Close()
	content := make([]byte, size)
	if n, err := file.ReadAt(content, 0); int64(n) != size {
		t.Fatal(err)
	}
	return content
}

// putFile writes a file, synced, in a folder that is made if need be.
func putFile(t testing.TB, fsys vfs.FS, dir, path, content string) {
	t.Helper()
	must(t, fsys.MakeDir(dir))
	file, err := fsys.Create(path)
	must(t, err)
	_, err = file.Write([]byte(content))
	must(t, err)
	must(t, file.Sync())
	must(t, file.Close())
	must(t, fsys.SyncDir(dir))
	must(t, fsys.SyncDir("."))
}
