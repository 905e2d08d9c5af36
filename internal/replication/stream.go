package replication

import (
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/resp"
)

// A History says which stream a server has, and up to where it has it.
type History struct {
	ID     string // 40 hexadecimal digits
	Offset int64  // number of bytes up to now
	// The stream began as that of another master, whose history it shares up to the offset PreviousEnd. PreviousID is "" if it
	// has always had its ID.
	PreviousID  string
	PreviousEnd int64
}

// A Stream is the stream of changes of a master, or of a replica, which has received it. It is safe for concurrent use, and
// nothing that it does takes long. NewStream makes one.
type Stream struct {
	end atomic.Int64 // the history's offset, for Offset

	mu      sync.Mutex
	history History
	backlog backlog
	size    int64               // how many bytes are kept at least
	db      int                 // that a reader of the stream is in; -1: it needs a SELECT first
	relayed bool                // every byte is a master's
	leftOut bool                // see SetLeftOut
	shadow  *persistence.Shadow // see Shadow; nil: an empty one
	// reclaimedFrom is the offset behind which there is a DEL for each dead key that was reclaimed; -1: there are none.
	reclaimedFrom int64
	readers       map[*Reader]struct{}

	abandoned  History // the last one that Restart replaced and that was not empty
	resumeFrom int64   // the lowest offset for a partial resync, apart from what the backlog has

	origin  persistence.Origin
	earlier History // see SetEarlier

	revision revision.Revision
	term     uint64 // the last that this server has begun as a master
}

// NewStream returns an empty stream with that history, which keeps its last size bytes, rounded up.
func NewStream(history History, size int64) *Stream {
	s := &Stream{size: size, readers: map[*Reader]struct{}{}, reclaimedFrom: -1}
	s.Restart(history)
	return s
}

// Restart continues with another history, of which the stream has nothing yet. All readers are lost.
//
// A full resync that ends where the stream already was has repaired the keys. A replica at that
// offset may have the old ones, so it gets no partial resync.
func (s *Stream) Restart(history History) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.history.Offset > 0 {
		s.abandoned = s.history
	}
	s.resumeFrom = history.Offset
	if history.ID == s.abandoned.ID && history.Offset == s.abandoned.Offset {
		s.resumeFrom++
	}
	s.loseReaders()
	clear(s.readers)
	s.history, s.db, s.leftOut = history, -1, false
	s.shadow = nil
	s.backlog.restart(history.Offset)
	if s.reclaimedFrom >= 0 {
		s.reclaimedFrom = history.Offset
	}
	s.end.Store(history.Offset)
}

// Branch gives the stream a new id from here on. The old id stays valid for what the stream has. All readers are lost, so that the
// replicas come back and learn the new id. They miss nothing.
func (s *Stream) Branch(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loseReaders()
	s.history.PreviousID, s.history.PreviousEnd = s.history.ID, s.history.Offset
	s.history.ID, s.db = id, -1
}

// SetRelayed says whether the stream is that of a master, which Relay passes on, from now on. Nothing of the server's own may come
// between the master's bytes then.
func (s *Stream) SetRelayed(relayed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.relayed = relayed
}

// SetLeftOut records whether the history includes keys or functions that this server does not keep.
// That outlasts a partial resync, with whichever master, but not Restart.
func (s *Stream) SetLeftOut(leftOut bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leftOut = leftOut
}

// LeftOut returns what SetLeftOut has recorded.
func (s *Stream) LeftOut() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leftOut
}

// SetShadow records the shadow that belongs to the history of a relayed stream; nil drops it. It
// outlasts a partial resync, with whichever master, but not Restart.
func (s *Stream) SetShadow(shadow *persistence.Shadow) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shadow = shadow
}

// Shadow returns what SetShadow has recorded, or else a new one. Only the user of all shards may
// change it.
func (s *Stream) Shadow() *persistence.Shadow {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shadow == nil {
		s.shadow = &persistence.Shadow{}
	}
	return s.shadow
}

// TellReclaimed says whether the stream has, from now on, a DEL for each dead key that is reclaimed. A Redis needs them: as a replica it
// hides dead keys but keeps them until it is told, so without a DEL they would take its memory for ever.
func (s *Stream) TellReclaimed(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !on:
		s.reclaimedFrom = -1
	case s.reclaimedFrom < 0:
		s.reclaimedFrom = s.history.Offset
	}
}

// TellsReclaimed reports whether the stream has these now.
func (s *Stream) TellsReclaimed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reclaimedFrom >= 0
}

// loseReaders has all readers learn that they must ask again. What they are reading now stays as it is until they are closed.
func (s *Stream) loseReaders() {
	for r := range s.readers {
		r.lost = true
	}
}

// Resize sets how many bytes the stream keeps at least.
func (s *Stream) Resize(size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.size = size
	s.trim()
}

// Offset returns how many bytes the stream has had.
func (s *Stream) Offset() int64 { return s.end.Load() }

// History returns which stream this is.
func (s *Stream) History() History {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.history
}

// Has reports whether the stream has had that much of the history with that id.
func (s *Stream) Has(id string, offset int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.history.ID == id && s.history.Offset >= offset
}

// Place returns where the stream is now, for whoever is to go on from there.
func (s *Stream) Place() persistence.StreamPlace {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.place()
}

func (s *Stream) place() persistence.StreamPlace {
	return persistence.StreamPlace{ID: s.history.ID, Offset: s.history.Offset, DB: max(0, s.db), LeftOut: s.leftOut}
}

// Backlog returns the offset of the first byte that the stream still has, and how many there are.
func (s *Stream) Backlog() (begin, length int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.backlog.begin, s.backlog.end - s.backlog.begin
}

// MemoryBytes returns how much memory the backlog takes.
func (s *Stream) MemoryBytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(len(s.backlog.chunks)) * chunkBytes
}

// Relay appends what a master has sent, which ends after a whole command and leaves a reader in that database.
func (s *Stream) Relay(data []byte, db int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.relayed {
		panic("replication: a master's changes come into a stream that has the server's own")
	}
	s.db = db
	s.append(data)
	s.published()
}

// Append appends changes and empties the list. It returns the offset after them.
func (s *Stream) Append(changes *persistence.Commands) (offset int64) {
	return s.appendCommands(changes, false)
}

// AppendStep is Append for changes that replicas must make all at once.
func (s *Stream) AppendStep(changes *persistence.Commands) (offset int64) {
	return s.appendCommands(changes, changes.Count > 1)
}

func (s *Stream) appendCommands(changes *persistence.Commands, atOnce bool) (offset int64) {
	defer changes.Reset()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.relayed {
		panic("replication: the server's own changes come into the stream of its master")
	}
	selects, others, db := changes.After(s.db)
	s.db = db
	s.append(selects)
	if atOnce {
		s.append([]byte("*1\r\n$5\r\nMULTI\r\n"))
	}
	s.append(others)
	if atOnce {
		s.append([]byte("*1\r\n$4\r\nEXEC\r\n"))
	}
	if changes.Count > 0 {
		s.revision = s.revision.ChangedAt(s.history.Offset)
	}
	s.published()
	return s.history.Offset
}

// Tell appends a command that changes no key, such as PUBLISH, unless the stream is a master's.
func (s *Stream) Tell(words [][]byte) { s.tell(resp.AppendCommand(nil, words)) }

// Ping tells the replicas that the master is there, and the time on its clock. A Redis ignores the time.
func (s *Stream) Ping(clockNanos int64) {
	s.tell(resp.AppendCommand(nil, []string{"PING", strconv.FormatInt(clockNanos, 10)}))
}

// Ask asks the replicas how far they are.
func (s *Stream) Ask() { s.tell(resp.AppendCommand(nil, []string{"REPLCONF", "GETACK", "*"})) }

func (s *Stream) tell(command []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.relayed {
		return
	}
	s.append(command)
	s.published()
}

func (s *Stream) append(data []byte) {
	s.backlog.append(data)
	s.history.Offset += int64(len(data))
}

// published ends a call that has appended something.
func (s *Stream) published() {
	s.end.Store(s.history.Offset)
	s.trim()
}

func (s *Stream) trim() {
	needed := s.history.Offset
	for r := range s.readers {
		needed = min(needed, r.offset)
	}
	s.backlog.trim(max(s.size, 1), needed) // a size of 0 is rounded up to one chunk too
}
