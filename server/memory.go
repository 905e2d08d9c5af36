package server

import (
	"bytes"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/meter"
	"github.com/cellserver/cellserver/internal/slab"
	"github.com/cellserver/cellserver/observe"
)

// memoryUse is how much memory the process holds, in bytes.
type memoryUse struct {
	allocated uint64 // slabs of tables, and objects on the heap, dead ones that are not collected yet included
	active    uint64 // slabs, and heap pages with objects
	mapped    uint64 // slabs, and all that the runtime has from the system and has not given back
	resident  uint64 // of the process, in main memory
}

// memoryMetrics are the runtime's names for allocated, for active minus allocated, for mapped, and for the part of mapped that
// was returned to the system.
var memoryMetrics = [...]string{
	"/memory/classes/heap/objects:bytes", "/memory/classes/heap/unused:bytes",
	"/memory/classes/total:bytes", "/memory/classes/heap/released:bytes",
}

// allocatedBytes reads the one metric that every loop checks with every tick; it costs a microsecond or two.
func allocatedBytes() uint64 {
	sample := []metrics.Sample{{Name: memoryMetrics[0]}}
	metrics.Read(sample)
	return sample[0].Value.Uint64() + uint64(slab.InUse())
}

func readMemory() (m memoryUse) {
	var samples [len(memoryMetrics)]metrics.Sample
	for i := range samples {
		samples[i].Name = memoryMetrics[i]
	}
	metrics.Read(samples[:])
	tables := uint64(slab.InUse()) // the runtime does not count them
	m.allocated = samples[0].Value.Uint64() + tables
	m.active = m.allocated + samples[1].Value.Uint64()
	m.mapped = samples[2].Value.Uint64() - samples[3].Value.Uint64() + tables
	m.resident = m.mapped // the best guess if the system does not report it
	if fields := fieldsOf("/proc/self/statm"); len(fields) > 1 {
		if pages, err := strconv.ParseUint(string(fields[1]), 10, 64); err == nil {
			m.resident = pages * uint64(os.Getpagesize())
		}
	}
	return m
}

// systemMemory returns the size of the machine's main memory in bytes, or 0 if it is unknown.
func systemMemory() uint64 {
	fields := fieldsOf("/proc/meminfo") // MemTotal: n kB
	if len(fields) < 2 {
		return 0
	}
	kilobytes, _ := strconv.ParseUint(string(fields[1]), 10, 64)
	return kilobytes * 1024
}

// fieldsOf returns the words of a file, or none if the system does not have the file.
func fieldsOf(path string) [][]byte {
	text, _ := os.ReadFile(path)
	return bytes.Fields(text)
}

// memoryWatch remembers what memory was used earlier, and returns unused memory to the system.
type memoryWatch struct {
	history  guarded[observe.MemoryHistory]
	released atomic.Int64 // bytes that connections have released since memory was last returned to the system
	isOwing  atomic.Bool  // memory will be returned soon, or was recently

	otherBytes atomic.Int64    // in use besides tables and clients, at the last tick: see maxmemory.go
	exceeded   meter.Stopwatch // runs while more than maxmemory is in use
	heapLimit  atomic.Int64    // as fitHeap has last set it

	garbagePercent atomic.Int64 // as paceCollector has last set it
}

const (
	// giveBackBytes is how much memory connections may release before the server returns it to the system. By default the Go
	// runtime keeps it until the next garbage collection, which can take long in a large idle server.
	giveBackBytes = 32 << 20
	// giveBackDelay is how long the server then waits, and how long it waits after a script that used much memory. Meanwhile it
	// can send the reply, and several such events in a row cause only one collection.
	giveBackDelay = time.Second
	// giveBackRest is the shortest time between two such garbage collections if connections keep releasing much memory.
	giveBackRest = 10 * time.Second
)

// letGo records that connections have released memory. Once enough has been released, it is soon returned to the system.
func (m *memoryWatch) letGo(bytes int) {
	if m.released.Add(int64(bytes)) < giveBackBytes || m.isOwing.Swap(true) {
		return
	}
	time.AfterFunc(giveBackDelay, func() {
		m.released.Store(0)
		debug.FreeOSMemory()
		time.AfterFunc(giveBackRest, func() {
			m.isOwing.Store(false)
			m.letGo(0)
		})
	})
}

// look records how much is allocated and returns the history up to now. Each loop's tick calls it, and each command that
// reports on memory.
func (m *memoryWatch) look(allocated uint64) (history observe.MemoryHistory) {
	m.history.use(func(h *observe.MemoryHistory) {
		h.Look(allocated)
		history = *h
	})
	return history
}
