package policycmd

import (
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/policy"
)

// A result is what a limit has made of a call of CL.CHECK.
type result int

const (
	resultAllowed result = iota
	resultRefused
	resultShadow // it would have refused
	resultBanned
	results
)

var resultNames = [results]string{"allowed", "refused", "shadow", "banned"}

// counters are those of one limit, by shard. Each shard has a cache line of its own.
type counters []struct {
	of [results]atomic.Uint64
	_  [cacheLineBytes - 8*results]byte
}

// countersFor returns the counters for a new file. A limit that stays keeps its own.
func (s *Service) countersFor(set *policy.Set) []counters {
	old := s.current.Load()
	byName := make(map[policy.Name]counters, len(old.Names))
	for i, name := range old.Names {
		byName[name] = old.counters[i]
	}
	all := make([]counters, len(set.Names))
	for i, name := range set.Names {
		if all[i] = byName[name]; all[i] == nil {
			all[i] = make(counters, len(s.workers))
		}
	}
	return all
}

// Status is what INFO and the metrics tell of policies.
type Status struct {
	Digest     string // "": the server has no policy file
	Policies   int
	LoadFailed bool   // the last load did, so the policies are older than the file
	Blocked    uint64 // calls that a block has refused
	Unknown    uint64 // calls for which a plan or an override was not in the file
}

// Status returns the present figures.
func (s *Service) Status() Status {
	set := s.current.Load()
	status := Status{Digest: set.Digest, Policies: len(set.Policies), LoadFailed: s.loadFailed.Load()}
	for i := range s.workers {
		status.Blocked += s.workers[i].blocked.Load()
		status.Unknown += s.workers[i].unknown.Load()
	}
	return status
}

// EachCount tells how often each result has occurred, for the limits that have had any call.
func (s *Service) EachCount(tell func(name policy.Name, result string, count uint64)) {
	set := s.current.Load()
	for i, byShard := range set.counters {
		var sums [results]uint64
		for shard := range byShard {
			for r := range sums {
				sums[r] += byShard[shard].of[r].Load()
			}
		}
		for r := 0; sums != [results]uint64{} && r < len(sums); r++ {
			tell(set.Names[i], resultNames[r], sums[r])
		}
	}
}
