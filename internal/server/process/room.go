package process

import (
	"fmt"
	"runtime/debug"
)

// killMarginBytes is how far below its limit a load stops: room for the kernel's own records, the
// code that is running, and a huge page that may come between two checks. A larger margin would
// refuse files that fit.
const killMarginBytes = 3 << 20

// Before it kills, the kernel drops the program's code, and a load can then spend minutes reading that
// again and again. So it also stops after mostFaults major faults within thrashMarginBytes of the limit.
const thrashMarginBytes, mostFaults = 8 << 20, 500

// A FullError says that the kernel would kill the process if it took any more memory.
type FullError struct{ LimitBytes int64 }

func (e *FullError) Error() string {
	return fmt.Sprintf("the keys do not fit in the memory limit of %d MB", e.LimitBytes>>20)
}

// CheckRoom returns a FullError if the process and its sockets have all but filled limitBytes and
// the swap space, even without garbage. A limit of 0 is never filled.
func (m *MemoryWatch) CheckRoom(g Gauge, limitBytes, socketBytes int64) error {
	room, held := limitBytes-socketBytes, g.HeldBytes()
	if limitBytes > 0 && held+thrashMarginBytes > room {
		room += g.SwapBytes()
	}
	switch {
	case limitBytes == 0 || held+thrashMarginBytes <= room:
		m.faultsWithRoom.Store(g.MajorFaults())
	case g.MajorFaults()-m.faultsWithRoom.Load() > mostFaults:
		return &FullError{limitBytes}
	case held+killMarginBytes > room:
		debug.FreeOSMemory()
		if g.HeldBytes()+killMarginBytes > room {
			return &FullError{limitBytes}
		}
	}
	return nil
}

// LimitFor returns a container's limit whose default maxmemory holds keys of the given size.
func LimitFor(keyBytes int64, appendOnly, filesInMemory bool) int64 {
	const otherBytes = 4 << 20 // what counts towards maxmemory in a server without keys, and some clients
	limit := keyBytes
	for maxMemoryWithin(limit, appendOnly, filesInMemory) < keyBytes+otherBytes {
		limit += 1 << 20
	}
	return limit
}
