package process

import (
	"fmt"
	"runtime/debug"
)

// killMarginBytes is how far below its limit a load stops: room for the kernel's own records, the
// code that is running, and a huge page that may come between two checks. A larger margin would
// refuse files that fit.
const killMarginBytes = 3 << 20

// A FullError says that the kernel would kill the process if it took any more memory.
type FullError struct{ LimitBytes int64 }

func (e *FullError) Error() string {
	return fmt.Sprintf("the keys do not fit in the memory limit of %d MB", e.LimitBytes>>20)
}

// CheckRoom returns a FullError if the process and its sockets have all but filled limitBytes and
// the swap space, even without garbage. A limit of 0 is never filled.
func CheckRoom(g Gauge, limitBytes, socketBytes int64) error {
	excess := func() int64 { return g.HeldBytes() + socketBytes + killMarginBytes - limitBytes }
	if limitBytes == 0 || excess() <= 0 {
		return nil
	}
	swap := g.SwapBytes()
	if excess() <= swap {
		return nil
	}
	debug.FreeOSMemory()
	if excess() <= swap {
		return nil
	}
	return &FullError{limitBytes}
}

// LimitFor returns a container's limit whose default maxmemory holds keys of the given size.
func LimitFor(keyBytes int64, appendOnly bool) int64 {
	const otherBytes = 4 << 20 // what counts towards maxmemory in a server without keys, and some clients
	limit := keyBytes
	for maxMemoryWithin(limit, appendOnly) < keyBytes+otherBytes {
		limit += 1 << 20
	}
	return limit
}
