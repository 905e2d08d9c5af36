package observe

// MemoryHistory remembers earlier memory use, in bytes.
type MemoryHistory struct {
	Startup uint64 // when the server was made
	Peak    uint64 // the highest value passed to Look
}

// Look records how much memory is in use now.
func (m *MemoryHistory) Look(bytes uint64) { m.Peak = max(m.Peak, bytes) }
