package replication

import (
	"bytes"

	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/resp"
)

// This file keeps the revision of a cluster node's keys. A master announces its term in the stream, as
//
//	REPLCONF GETACK "revision 5f3a9c01:12:34567"
//
// Redis and earlier releases ignore that argument. After that, each change moves the revision's offset
// to the change's end, on the master and its replicas alike. A ping does not.

const revisionPrefix = "revision "

// Revision returns that of the server's keys. It is zero outside a cluster.
func (s *Stream) Revision() revision.Revision {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.revision
}

// SetRevision gives the revision of keys that came from files or from a master.
func (s *Stream) SetRevision(r revision.Revision) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.revision = r
}

// Term returns the last that BeginTerm has begun.
func (s *Stream) Term() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.term
}

// BeginTerm gives a master's changes a term, which is positive. It returns false if they have it already.
// The random number names a new lineage, if one is needed.
func (s *Stream) BeginTerm(term uint64, random uint32) (isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.term == term {
		return false
	}
	if s.revision.IsZero() || s.revision.Term >= term { // the keys are not from this cluster
		s.revision.Lineage = max(1, random)
	}
	s.term, s.revision = term, revision.Revision{Lineage: s.revision.Lineage, Term: term, Offset: s.history.Offset}
	return true
}

// AnnounceRevision tells the replicas of a master's term. It counts as a change, and so stands for all
// those that were made while the stream was off.
func (s *Stream) AnnounceRevision() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.term == 0 || s.relayed {
		return
	}
	s.revision.Offset = s.history.Offset + 1
	s.append(resp.AppendCommand(nil, []string{"REPLCONF", "GETACK", revisionPrefix + s.revision.String()}))
	s.published()
}

// AnnouncedRevision returns the revision in the argument of REPLCONF GETACK, or the zero value.
func AnnouncedRevision(argument []byte) revision.Revision {
	text, found := bytes.CutPrefix(argument, []byte(revisionPrefix))
	if !found {
		return revision.Revision{}
	}
	return revision.Parse(string(text))
}
