package outbox

import (
	"crypto/sha256"
	"sync"
)

// idsPerGeneration makes IDs remember from 32,768 to twice as many, in about 2 MiB at most.
const idsPerGeneration = 1 << 15

// IDs are the tickets of the latest charges with an ID, so that a count in process takes each once. They
// are safe for concurrent use, and the zero value is empty.
type IDs struct {
	mu           sync.Mutex
	newer, older map[[16]byte]struct{}
}

// Add reports whether the ticket is new for its caller.
func (m *IDs) Add(ticket, caller string) (isNew bool) {
	sum := sha256.Sum256([]byte(ticket + caller)) // all tickets have one length
	id := [16]byte(sum[:])
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.newer[id]; known {
		return false
	}
	_, known := m.older[id]
	if m.newer == nil || len(m.newer) == idsPerGeneration {
		m.newer, m.older = map[[16]byte]struct{}{}, m.newer
	}
	m.newer[id] = struct{}{}
	return !known
}
