package service

import (
	"context"
	"runtime/debug"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/inflight"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/internal/sys/cgroup"
)

const (
	// ballastBytes of heap are never touched, so they take no memory. The collector counts them, and
	// so runs after about as much garbage, rather than after every few hundred calls.
	ballastBytes = 32 << 20

	// localCountBytes is the Limiter's default for counts in process, which lie outside the heap.
	localCountBytes = 64 << 20

	// The shares of connections and requests follow the collector's limit between these two.
	minHeapBytes = 96 << 20
	maxHeapBytes = 1 << 30

	// budgetTick gives a large request a second to arrive while others wait.
	budgetTick = 250 * time.Millisecond

	// shortageLogInterval is the least time between two lines about connections or requests ended.
	shortageLogInterval = time.Minute
)

// TuneCollector sets the garbage collector's limit from the memory that the process may use, unless
// GOMEMLIMIT has set it. The caller must keep the result alive.
func TuneCollector(hasGOMEMLIMIT bool) (ballast []byte) {
	if allowed := cgroup.MemoryBytes(); allowed > 0 && !hasGOMEMLIMIT {
		debug.SetMemoryLimit(heapLimit(allowed))
	}
	return make([]byte, ballastBytes)
}

// heapLimit leaves an eighth to the program's code and the kernel's buffers. Of 256 MiB it makes 192.
func heapLimit(allowedBytes int64) int64 {
	return max(allowedBytes/8*7-localCountBytes, allowedBytes/4) + ballastBytes
}

// newBudget gives connections and requests half of the collector's limit.
func newBudget() *inflight.Budget {
	heap := int(min(max(debug.SetMemoryLimit(-1), minHeapBytes), maxHeapBytes))
	return inflight.New(inflight.Limits{ConnectionBytes: heap / 4, SmallBytes: heap / 6, LargeBytes: heap / 12})
}

// watchMemory ends stalled requests until ctx ends. It logs what was ended for lack of room, and
// rules that are too large.
func (s *service) watchMemory(ctx context.Context, budget *inflight.Budget) {
	ticker := time.NewTicker(budgetTick)
	defer ticker.Stop()
	var connections, requests int
	var logged time.Time
	var checked *rules.Set
	for {
		if set := s.gate.Rules(); set != checked {
			s.warnOfLargeRules(set)
			checked = set
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		moreConnections, moreRequests := budget.Tick()
		connections, requests = connections+moreConnections, requests+moreRequests
		if connections+requests > 0 && time.Since(logged) >= shortageLogInterval {
			s.log.Warn("ended silent connections or unfinished requests to stay within the memory limit",
				"connections", connections, "requests", requests)
			connections, requests, logged = 0, 0, time.Now()
		}
	}
}

// warnOfLargeRules logs if reloading the rules would take more than their third of the collector's
// limit, which is what connections, requests and the ballast leave.
func (s *service) warnOfLargeRules(set *rules.Set) {
	if need, room := set.ReloadBytes(), debug.SetMemoryLimit(-1)/3; need > room {
		s.log.Warn("reloading these rules may exceed the memory limit; raise it, or split large files",
			"reload_mib", need>>20, "room_mib", room>>20)
	}
}
