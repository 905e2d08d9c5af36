package process

import (
	"math"
	"os"
	"runtime"
	"sync"

	"github.com/cellserver/cellserver/internal/sys/cgroup"
	"github.com/cellserver/cellserver/internal/sys/slab"
)

// lowerProcessors limits the runtime's processors to what the quotas of all control groups around the process allow, unless the
// environment sets GOMAXPROCS. (The runtime itself considers only the innermost group.) It runs once per process, since several
// servers may run in one process, and each may have raised the number.
var lowerProcessors = sync.OnceFunc(func() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(min(runtime.GOMAXPROCS(0), int(math.Ceil(cgroup.Cores()))))
	}
})

// SetProcessors gives the scheduler one processor for each loop, which a busy loop keeps to itself, and one for everything
// else, which should not have to wait.
//
// It sets the number even if the runtime has already chosen the same, because an explicit number stays. Otherwise the runtime
// would follow a quota that is lowered later, to fewer processors than the loops need. A quota that slows everything down is
// better than loops that starve the rest.
func SetProcessors(loops int) {
	lowerProcessors()
	runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), loops+1))
}

// CPUs is how many threads can run at once, whatever the quota. A test may pretend to have more.
var CPUs = runtime.NumCPU()

// LoopsForClients returns how many of the loops get connections. Each of them decides on all shards, so
// more than can run at once would only add task switches.
func LoopsForClients(loops int) int { return min(loops, CPUs) }

// leastBytesForHugePages is the smallest container that can spare the huge page that is kept ready.
const leastBytesForHugePages = 128 << 20

// ChoosePages lets large tables have huge pages if there is a core to spare. Preparing one can take
// milliseconds, for which a loop that shared its core would wait.
func ChoosePages(loops int, limit cgroup.MemoryLimit) {
	if hasSpareCore(loops, cgroup.Cores()) && (!limit.OfGroup || limit.Bytes >= leastBytesForHugePages) {
		slab.UseHugePages()
	}
}

func hasSpareCore(loops int, available float64) bool { return float64(loops+1) <= available }

// tooManyShards reports whether there are more loops than cores for them.
func tooManyShards(loops int, available float64) bool { return float64(loops) > max(1, available) }
