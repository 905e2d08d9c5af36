package server

import (
	"maps"
	"slices"
	"sync"
)

// clientIDs is the set of the IDs of all connections. Any goroutine may read it, whereas a connection belongs to its loop.
type clientIDs struct {
	mu  sync.Mutex
	ids map[int64]struct{}
}

func (s *clientIDs) add(id int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ids == nil {
		s.ids = make(map[int64]struct{})
	}
	s.ids[id] = struct{}{}
}

// remove removes an ID, if it is in the set. A connection loses its ID when it is killed, or else when it is closed.
func (s *clientIDs) remove(id int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.ids, id)
}

func (s *clientIDs) has(id int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, found := s.ids[id]
	return found
}

// sorted returns all IDs in ascending order, the order in which the clients connected.
func (s *clientIDs) sorted() []int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.ids))
}
