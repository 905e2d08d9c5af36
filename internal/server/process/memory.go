package process

import (
	"bytes"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/sys/slab"
)

// MemoryUse is how much memory the process holds, in bytes.
type MemoryUse struct {
	Allocated uint64 // slabs of tables, and objects on the heap, dead ones that are not collected yet included
	Active    uint64 // slabs, and heap pages with objects
	Mapped    uint64 // slabs, and all that the runtime has from the system and has not given back
	Resident  uint64 // of the process, in main memory
}

// memoryMetrics are the runtime's names for allocated, for active minus allocated, for mapped, and for the part of mapped that
// was returned to the system.
var memoryMetrics = [...]string{
	"/memory/classes/heap/objects:bytes", "/memory/classes/heap/unused:bytes",
	"/memory/classes/total:bytes", "/memory/classes/heap/released:bytes",
}

// AllocatedBytes reads the one metric that every loop checks with every tick; it costs a microsecond or two.
func AllocatedBytes() uint64 {
	sample := []metrics.Sample{{Name: memoryMetrics[0]}}
	metrics.Read(sample)
	return sample[0].Value.Uint64() + uint64(slab.InUse())
}

// ReadMemory measures the memory of the process.
func ReadMemory() (m MemoryUse) {
	var samples [len(memoryMetrics)]metrics.Sample
	for i := range samples {
		samples[i].Name = memoryMetrics[i]
	}
	metrics.Read(samples[:])
	tables := uint64(slab.InUse()) // the runtime does not count them
	m.Allocated = samples[0].Value.Uint64() + tables
	m.Active = m.Allocated + samples[1].Value.Uint64()
	m.Mapped = samples[2].Value.Uint64() - samples[3].Value.Uint64() + tables
	m.Resident = m.Mapped // the best guess if the system does not report it
	if fields := fieldsOf("/proc/self/statm"); len(fields) > 1 {
		if pages, err := strconv.ParseUint(string(fields[1]), 10, 64); err == nil {
			m.Resident = pages * uint64(os.Getpagesize())
		}
	}
	return m
}

// SystemMemory returns the size of the machine's main memory in bytes, or 0 if it is unknown.
func SystemMemory() uint64 {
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

// MemoryWatch remembers what memory was used earlier, and returns unused memory to the system.
type MemoryWatch struct {
	mu       sync.Mutex // guards history
	history  observe.MemoryHistory
	released atomic.Int64 // bytes that connections have released since memory was last returned to the system
	isOwing  atomic.Bool  // memory will be returned soon, or was recently

	faultsWithRoom atomic.Int64 // the major faults when CheckRoom was last far from the limit

	heapLimit atomic.Int64 // as FitHeap has last set it

	garbagePercent atomic.Int64 // as PaceCollector has last set it
}

const (
	// giveBackBytes is how much memory connections may release before the server returns it to the system. By default the Go
	// runtime keeps it until the next garbage collection, which can take long in a large idle server.
	giveBackBytes = 32 << 20
	// GiveBackDelay is how long the server then waits, and how long it waits after a script that used much memory. Meanwhile it
	// can send the reply, and several such events in a row cause only one collection.
	GiveBackDelay = time.Second
	// giveBackRest is the shortest time between two such garbage collections if connections keep releasing much memory.
	giveBackRest = 10 * time.Second
)

// LetGo records that connections have released memory. Once enough has been released, it is soon returned to the system.
func (m *MemoryWatch) LetGo(bytes int) {
	if m.released.Add(int64(bytes)) < giveBackBytes || m.isOwing.Swap(true) {
		return
	}
	time.AfterFunc(GiveBackDelay, func() {
		m.released.Store(0)
		debug.FreeOSMemory()
		time.AfterFunc(giveBackRest, func() {
			m.isOwing.Store(false)
			m.LetGo(0)
		})
	})
}

// Look records how much is allocated and returns the history up to now. Each loop's tick calls it, and each command that
// reports on memory.
func (m *MemoryWatch) Look(allocated uint64) observe.MemoryHistory {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.history.Look(allocated)
	return m.history
}

// collectOnce frees the garbage of the program's initialization, when its first server starts.
var collectOnce = sync.OnceFunc(runtime.GC)

// StartupBytes returns how much is in use before the first client. The figure counts towards maxmemory
// for good, so it must not include garbage, which also differs from one start to the next.
func StartupBytes() uint64 {
	collectOnce()
	return AllocatedBytes()
}

// NoteStartup records the result of StartupBytes.
func (m *MemoryWatch) NoteStartup(bytes uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.history.Startup = bytes
}
