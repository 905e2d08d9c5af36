package process

import (
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/script"
	"github.com/cellserver/cellserver/internal/sys/cgroup"
	"github.com/cellserver/cellserver/internal/sys/slab"
)

// maxUnsentBytes is how much memory the unsent output of all connections together may use before the server stops reading from
// them. A rate limiter can spare this much for clients that may never read.
const maxUnsentBytes = 256 << 20

// MemoryBounds limits the memory of clients and scripts, in bytes. On a large machine the bounds are what a rate limiter can
// spare. In a small container they are smaller, so that they leave room for the keys.
type MemoryBounds struct {
	Limit         cgroup.MemoryLimit // from which the others are derived
	FilesInMemory bool               // the server's files count against Limit too

	Allowed int64 // for the whole process; 0: unknown
	Scripts script.Options
	Unsent  int64 // for output that clients have not read, while they are still read
	Clients int64 // for all memory of clients, if maxmemory-clients sets no limit; 0: no limit

	// Handshakes is for the TLS handshakes in progress; 0: no limit. It is half of the room that FitHeap
	// leaves for garbage. They do not count towards maxmemory, or a burst of them would evict keys and clients.
	Handshakes int64
	// Relay is for the connections that standalone-port relays, which do not count either; 0: no limit.
	Relay int64
}

// leastBoundedBytes is the smallest value from which the bounds are derived, however small maxmemory
// is, if the container has room for it.
const leastBoundedBytes = 64 << 20

// BoundsUnder returns the bounds for a server with the given limit, whose maxmemory has its default if it is not configured.
func BoundsUnder(limit cgroup.MemoryLimit, filesInMemory bool, c *config.Config) MemoryBounds {
	given := MemoryBounds{Limit: limit, FilesInMemory: filesInMemory}
	allowed, maxMemoryBytes := allowedMemory(limit), c.MaxMemoryBytes
	switch {
	case maxMemoryBytes > 0 && limit.OfGroup:
		least := min(leastBoundedBytes, given.ProcessBytes(c)/100*containerPercent)
		allowed = min(max(least, maxMemoryBytes), limit.Bytes)
	case maxMemoryBytes > 0 && !c.Given("maxmemory") && allowed > 0:
		// A default that comes from the whole machine must not override a lower GOMEMLIMIT.
		allowed = min(allowed, max(leastBoundedBytes, maxMemoryBytes))
	case maxMemoryBytes > 0:
		allowed = max(leastBoundedBytes, maxMemoryBytes)
	}
	bounds := BoundsWithin(allowed)
	bounds.Limit, bounds.FilesInMemory = limit, filesInMemory
	return bounds
}

// ProcessBytes returns the limit, less what the default of maxmemory has left for files in memory; 0: unknown.
func (b *MemoryBounds) ProcessBytes(c *config.Config) int64 {
	if !b.FilesInMemory || c.Given("maxmemory") {
		return b.Limit.Bytes
	}
	return min(b.Limit.Bytes, processBytesFor(c.MaxMemoryBytes))
}

// BoundsWithin returns the bounds for a process that may use the given amount of memory; 0: unknown.
func BoundsWithin(allowed int64) MemoryBounds {
	if allowed == 0 {
		return MemoryBounds{Unsent: maxUnsentBytes}
	}
	return MemoryBounds{
		Allowed: allowed,
		Scripts: script.Options{
			MaxGrowthBytes:  min(script.DefaultMaxGrowthBytes, allowed/2),
			MaxProcessBytes: allowed / 16 * 15,
			MaxCacheBytes:   int(min(script.DefaultMaxCacheBytes, allowed/16)),
		},
		Unsent:  min(maxUnsentBytes, allowed/8),
		Clients: allowed / 4,

		Handshakes: allowed / 16,
		Relay:      allowed / 8,
	}
}

// heapShare is the part of the allowed memory, in eighths, that the runtime may have before it collects garbage more often. The
// rest is for memory that the runtime does not count, such as the kernel's buffers, and for scripts, which are stopped only
// beyond it.
const heapShare = 7

// givenHeapLimit is the runtime's limit before any server has changed it, which GOMEMLIMIT sets.
var givenHeapLimit = sync.OnceValue(func() int64 { return debug.SetMemoryLimit(-1) })

// SetHeapLimit sets the runtime's limit. Tests that run many servers in one process replace it.
var SetHeapLimit = debug.SetMemoryLimit

// allowedMemory returns how much memory the process may use: the limit, unless GOMEMLIMIT lowers it;
// 0 if neither is known.
func allowedMemory(limit cgroup.MemoryLimit) int64 {
	if set := givenHeapLimit(); set < math.MaxInt64 && (limit.Bytes == 0 || set/heapShare*8 < limit.Bytes) {
		return set / heapShare * 8
	}
	return limit.Bytes
}

// FitHeap tells the runtime how much of the allowed memory tables leave it, since it does not count them, but at least a quarter, and
// an eighth more than clients hold: with less it would do little else than collect garbage. Each loop's tick calls it; a small
// difference is not worth telling. Indexes are on the heap, and come on top of those least amounts.
func (m *MemoryWatch) FitHeap(allowed, tableBytes, clientBytes, indexBytes int64) {
	if allowed == 0 {
		if m.heapLimit.Swap(0) != 0 { // maxmemory was the only known limit, and is gone
			SetHeapLimit(givenHeapLimit())
		}
		return
	}
	limit := max(allowed/8*heapShare-tableBytes, indexBytes+max(allowed/4, clientBytes+allowed/8))
	limit += slab.HeapBytes() // outside Linux, the runtime does count the tables
	last := m.heapLimit.Load()
	if difference := limit - last; max(difference, -difference) > allowed/64 && m.heapLimit.CompareAndSwap(last, limit) {
		SetHeapLimit(limit)
	}
}

const (
	// mostGarbageBytes is how much garbage a small heap may gather. By itself the runtime collects it at 4 MB, or when there is as much as
	// the heap has in use. That is a few MB in this server, so where scripts run or slots move, one collection would follow the other, and
	// each takes a core for a millisecond.
	mostGarbageBytes = 32 << 20
	// garbageShare is the part of the allowed memory that such garbage may take.
	garbageShare = 16
	// leastHeapBytes is what the runtime counts where less is in use.
	leastHeapBytes = 4 << 20
)

// garbagePercent returns how much garbage a heap may gather, in percent of what it has in use: the runtime's GOGC. It is 100, as by default,
// or doubled some times, so that it seldom changes.
func garbagePercent(allowed, heapBytes int64) (percent int64) {
	most := int64(mostGarbageBytes)
	if allowed > 0 {
		most = min(most, allowed/garbageShare)
	}
	for percent = 100; max(heapBytes, leastHeapBytes)*percent/100*2 <= most; percent *= 2 {
	}
	return percent
}

// setsGarbagePercent is false if GOGC is set in the environment.
var setsGarbagePercent = os.Getenv("GOGC") == ""

// PaceCollector has the runtime collect garbage less often while the heap is small. Each loop's tick calls it.
func (m *MemoryWatch) PaceCollector(allowed int64) {
	if !setsGarbagePercent {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(heap)
	percent := garbagePercent(allowed, int64(heap[0].Value.Uint64()))
	if last := m.garbagePercent.Load(); percent != last && m.garbagePercent.CompareAndSwap(last, percent) {
		debug.SetGCPercent(int(percent))
	}
}
