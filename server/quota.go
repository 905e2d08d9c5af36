package server

import (
	"math"
	"os"
	"runtime"
	"time"

	"github.com/cellserver/cellserver/internal/cgroup"
	"github.com/cellserver/cellserver/server/internal/clock"
)

// everyQuota is how often a busy server checks its CPU quota, which can change while a container runs.
const everyQuota = 10 * time.Second

// watchQuota adapts the server to changes of its CPU quota until the loops have ended.
func (s *Server) watchQuota() {
	for known := cgroup.Cores(); s.standBy(everyQuota, clock.RestMost); {
		if available := cgroup.Cores(); available != known {
			s.adaptToQuota(known, available)
			known = available
		}
	}
}

// adaptToQuota sets how many processors the runtime uses to what the quota allows now, as at the start. The number of shards
// stays the same: dividing the keyspace again would take as long as a restart, without its clear end.
func (s *Server) adaptToQuota(before, available float64) {
	s.log.Notice("The CPU quota has changed: %.3g cores instead of %.3g", available, before)
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(max(int(math.Ceil(available)), len(s.loops)+1))
	}
	s.warnOfShards(available)
}
