package scriptstore

import (
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/script"
	"github.com/cellserver/cellserver/internal/script/scriptlog"
)

// A Store has a server's stored scripts. Whoever changes them holds the first shard, so the cache, the
// AOF and the stream get all changes in one order.
type Store struct {
	Cache *script.Runtime
	// Record gives a record to the AOF, and on a master to the stream. The cache has the change by then.
	Record func(words [][]byte)
	Warn   func(format string, args ...any)

	misses misses
	isFull atomic.Bool // a script had to make room since the stored ones were last flushed or replaced
}

// Find returns the script for an EVALSHA, or nil. It compiles a stored script at its first use.
func (s *Store) Find(sha []byte) *script.Program {
	if p := s.Cache.Lookup(sha); p != nil {
		return p
	}
	p, err := s.Cache.Compile(sha)
	s.warnIfLeftOut(err)
	return p
}

// Has reports whether a script is stored or cached, without compiling it.
func (s *Store) Has(sha []byte) bool { return s.Cache.Has(sha) }

// Add stores a script that the cache has made from text. Doing that again records nothing.
func (s *Store) Add(p *script.Program, text []byte) {
	isNew, unpinned := s.pin(p)
	for _, sha := range unpinned {
		s.record(scriptlog.Change{Verb: scriptlog.Drop, Text: sha})
	}
	if isNew {
		s.record(scriptlog.Change{Verb: scriptlog.Load, Text: string(text)})
	}
}

func (s *Store) pin(p *script.Program) (isNew bool, unpinned []string) {
	if isNew, unpinned = s.Cache.Pin(p); len(unpinned) > 0 {
		s.isFull.Store(true)
	}
	return isNew, unpinned
}

// AddLater is Add on a replica, whose stored scripts must remain its master's. Promote completes it.
func (s *Store) AddLater(p *script.Program) { s.Cache.Nominate(p) }

// Promote stores the scripts of AddLater that are still cached, and reports whether there were any.
func (s *Store) Promote() bool {
	texts := s.Cache.Nominated()
	for _, text := range texts {
		s.Apply(scriptlog.Change{Verb: scriptlog.Load, Text: text})
	}
	return len(texts) > 0
}

// Flush forgets all scripts.
func (s *Store) Flush() {
	s.Cache.Flush()
	s.isFull.Store(false)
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
		if p := s.admit(c.Text); p != nil {
			s.Add(p, []byte(c.Text))
		}
	case scriptlog.Drop:
		s.Cache.Unpin(c.Text)
		s.record(c)
	case scriptlog.Flush:
		s.Cache.FlushIf(func(_ string, isPinned bool) bool { return isPinned })
		s.isFull.Store(false)
		s.record(c)
	}
}

// Prepare caches the scripts of a file or a full resync, without compiling them, and returns a function
// that stores them without recording that. A nil set comes from a server that stores no scripts, and
// changes nothing.
//
// A cellserver's set replaces the stored scripts. A Redis's only takes the room that they leave, because
// it includes the text of every EVAL, and lacks what was stored here.
func (s *Store) Prepare(set *scriptlog.Set, byCellserver bool) (replace func()) {
	if set == nil {
		return func() {}
	}
	texts := set.Texts()
	if !byCellserver {
		texts = s.fitting(texts)
	}
	var programs []*script.Program
	stays := make(map[string]bool)
	for _, text := range texts {
		if p := s.admit(text); p != nil {
			programs, stays[text] = append(programs, p), true
		}
	}
	return func() {
		if byCellserver {
			s.Cache.FlushIf(func(text string, isPinned bool) bool { return isPinned && !stays[text] })
			s.isFull.Store(false)
		}
		for _, p := range programs {
			s.pin(p)
		}
	}
}

func (s *Store) fitting(texts []string) []string {
	fitting := s.Cache.Fitting(texts)
	if len(fitting) < len(texts) {
		s.Warn("Redis has more scripts than this server can store. Send SCRIPT LOAD to this server for those that your clients need")
	}
	return fitting
}

// Texts returns the stored scripts for a file. Any goroutine may call it.
func (s *Store) Texts() []string { return s.Cache.Pinned() }

// admit returns nil for a script that only a server with more memory accepts.
func (s *Store) admit(text string) *script.Program {
	p, err := s.Cache.Admit(text)
	s.warnIfLeftOut(err)
	return p
}

func (s *Store) warnIfLeftOut(err error) {
	if err != nil {
		s.Warn("A stored script is left out, so EVALSHA gets NOSCRIPT for it on this server: %q", err)
	}
}

func (s *Store) record(c scriptlog.Change) {
	for _, words := range c.Records() {
		s.Record(words)
	}
}
