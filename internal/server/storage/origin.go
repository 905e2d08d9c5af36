package storage

import (
	"math/rand/v2"

	"github.com/cellserver/cellserver/persistence"
)

// NewOrigin returns the origin of a server that has no data now. One that saves nothing gets no ID, so no
// replica holds out against it: every start of such a server is empty, and on purpose.
func (s *Store) NewOrigin() persistence.Origin {
	o := persistence.Origin{Nanos: s.Clock.Now()}
	if s.Saves() {
		o.ID = max(1, rand.Uint64())
	}
	return o
}

// Saves reports whether the server writes an AOF or snapshots.
func (s *Store) Saves() bool { return s.Config().Saves() }

// findOrigin gives the loaded keys their origin.
func (l *load) findOrigin(found *persistence.Loaded, fromLog bool) {
	if l.config.ClusterEnabled {
		return
	}
	// An AOF without keys vouches that there were none. A master's snapshot may be from before all of them.
	isEmptyMaster := !fromLog && l.keys() == 0 && !l.followsMaster()
	origin := found.Origin
	switch {
	case found.From == "", isEmptyMaster:
		origin = l.store.NewOrigin()
	case origin.IsZero():
		// Unlike the time of the last write, this one is the same at the next start.
		origin.Nanos = max(1, found.BaseNanos)
	}
	l.store.Stream.SetOrigin(origin)
	l.store.loadFollowed(found.Stream.Offset, fromLog && l.followsMaster())
}
