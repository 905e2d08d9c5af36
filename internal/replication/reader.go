package replication

import "github.com/cellserver/cellserver/persistence"

// A Reader is a replica's place in a stream, which keeps everything that the reader has not had yet.
type Reader struct {
	stream *Stream
	offset int64
	lost   bool // the stream has another id now
}

// Follow returns a reader for a new replica, which gets a copy of the keys that is begun now, and then the stream from here on.
func (s *Stream) Follow() (*Reader, persistence.StreamPlace) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.relayed {
		s.db = -1 // not every replica reads in the copy in which database it is
	}
	return s.reader(s.history.Offset), s.place()
}

// Resume returns a reader for a replica that has had the first offset bytes of the history with that id, or nil if it can't go
// on from there: then it needs a copy of the keys. So does a replica that does not reclaim dead keys by itself, if the stream has not told
// of all that it may have.
func (s *Stream) Resume(id string, offset int64, reclaims bool) (*Reader, History) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := &s.history
	known := id == h.ID || id == h.PreviousID && id != "" && offset <= h.PreviousEnd
	misses := !reclaims && (s.reclaimedFrom < 0 || offset < s.reclaimedFrom)
	if !known || misses || offset < max(s.backlog.begin, s.resumeFrom) || offset > h.Offset {
		return nil, *h
	}
	return s.reader(offset), *h
}

func (s *Stream) reader(offset int64) *Reader {
	r := &Reader{stream: s, offset: offset}
	s.readers[r] = struct{}{}
	return r
}

// Next returns bytes that the replica has not had, or none if it has had all. They stay valid until the reader passes them. It
// returns ok = false once the stream has another id: the replica must be disconnected, so that it asks again.
func (r *Reader) Next() (data []byte, ok bool) {
	r.stream.mu.Lock()
	defer r.stream.mu.Unlock()
	if r.lost {
		return nil, false
	}
	return r.stream.backlog.from(r.offset), true
}

// IsLost reports whether the stream has another id now.
func (r *Reader) IsLost() bool {
	r.stream.mu.Lock()
	defer r.stream.mu.Unlock()
	return r.lost
}

// Pass says that the replica has been sent n more bytes.
func (r *Reader) Pass(n int) {
	r.stream.mu.Lock()
	defer r.stream.mu.Unlock()
	if !r.lost {
		r.offset += int64(n)
		r.stream.trim()
	}
}

// Behind returns how many bytes the replica has not been sent yet.
func (r *Reader) Behind() int64 {
	r.stream.mu.Lock()
	defer r.stream.mu.Unlock()
	return r.stream.history.Offset - r.offset
}

// Close says that the replica is gone.
func (r *Reader) Close() {
	r.stream.mu.Lock()
	defer r.stream.mu.Unlock()
	delete(r.stream.readers, r)
	r.stream.trim()
}
