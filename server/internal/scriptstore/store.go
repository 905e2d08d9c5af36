package scriptstore

import (
	"github.com/cellserver/cellserver/internal/scriptlog"
	"github.com/cellserver/cellserver/script"
)

// A Store has a server's stored scripts. Whoever changes them holds the first shard, so the cache, the
// AOF and the stream get all changes in one order.
type Store struct {
	Cache *script.Runtime
	// Record gives a record to the AOF, and on a master to the stream. The cache has the change by then.
	Record func(words [][]byte)
	Warn   func(format string, args ...any)

	misses misses
}

// Add stores a script that the cache has compiled from text. Doing that again records nothing.
func (s *Store) Add(p *script.Program, text []byte) {
	isNew, unpinned := s.Cache.Pin(p)
	for _, sha := range unpinned {
		s.record(scriptlog.Change{Verb: scriptlog.Drop, Text: sha})
	}
	if isNew {
		s.record(scriptlog.Change{Verb: scriptlog.Load, Text: string(text)})
	}
}

// Flush forgets all scripts.
func (s *Store) Flush() {
	s.Cache.Flush()
	s.misses.reset()
	s.record(scriptlog.Change{Verb: scriptlog.Flush})
}

// FlushCached forgets the scripts that are not stored. A replica must keep the others for a failover.
func (s *Store) FlushCached() {
	s.Cache.FlushIf(func(_ string, isPinned bool) bool { return !isPinned })
}

// Apply makes a master's change on its replica.
func (s *Store) Apply(c scriptlog.Change) {
	switch c.Verb {
	case scriptlog.Load:
		if p := s.compile(c.Text); p != nil {
			s.Add(p, []byte(c.Text))
		}
	case scriptlog.Drop:
		s.Cache.Unpin(c.Text)
		s.record(c)
	case scriptlog.Flush:
		s.Cache.FlushIf(func(_ string, isPinned bool) bool { return isPinned })
		s.record(c)
	}
}

// Prepare compiles the scripts of a file or a full resync, which may take a while, and returns a function
// that makes them the stored ones without recording that. A nil set comes from a server that stores no
// scripts, and changes nothing.
func (s *Store) Prepare(set *scriptlog.Set) (replace func()) {
	if set == nil {
		return func() {}
	}
	var programs []*script.Program
	stays := make(map[string]bool)
	for _, text := range set.Texts() {
		if p := s.compile(text); p != nil {
			programs, stays[text] = append(programs, p), true
		}
	}
	return func() {
		s.Cache.FlushIf(func(text string, isPinned bool) bool { return isPinned && !stays[text] })
		for _, p := range programs {
			s.Cache.Pin(p)
		}
	}
}

// Texts returns the stored scripts for a file. Any goroutine may call it.
func (s *Store) Texts() []string { return s.Cache.Pinned() }

// compile returns nil for a script that only a server with more memory accepts.
func (s *Store) compile(text string) *script.Program {
	p, err := s.Cache.Load([]byte(text))
	if err != nil {
		s.Warn("A stored script is left out, so EVALSHA gets NOSCRIPT for it on this server: %q", err)
	}
	return p
}

func (s *Store) record(c scriptlog.Change) {
	for _, words := range c.Records() {
		s.Record(words)
	}
}
