package policycmd

import (
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/policy"
)

// A result is what a limit has made of a call of CL.CHECK, CL.MCHECK or CL.RESERVE.
type result int

const (
	resultAllowed result = iota
	resultRefused
	resultShadow // it would have refused
	resultBanned
	results
)

var resultNames = [results]string{"allowed", "refused", "shadow", "banned"}

// counters are those of one limit on one shard.
type counters [results]atomic.Uint64

// count counts a result of one of the Check's limits. A rule in a call has no counters.
func (c *Check) count(l *chosen, r result) {
	if l.Index != policy.NoIndex {
		c.file.counters[c.shard][l.Index][r].Add(1)
	}
}

// A ticketEvent is what a call of CL.RESERVE or CL.SETTLE has done with its ticket.
type ticketEvent int

const (
	ticketOpened   ticketEvent = iota
	ticketRenewed              // by a repeated reservation
	ticketLate                 // a reservation came after its settlement
	ticketSettled              // it was open
	ticketCharged              // it was unknown, so a settlement has charged its whole cost
	ticketRepeated             // a settlement was
	ticketEvents
)

var ticketEventNames = [ticketEvents]string{"opened", "renewed", "late", "settled", "charged", "repeated"}

// EachTicketCount tells how often each event has occurred.
func (s *Service) EachTicketCount(tell func(event string, count uint64)) {
	for event, name := range ticketEventNames {
		var sum uint64
		for i := range s.workers {
			sum += s.workers[i].tickets[event].Load()
		}
		tell(name, sum)
	}
}

// sums adds up a limit's counters over the shards.
func (f *loaded) sums(index int) (sums [results]uint64) {
	for _, ofShard := range f.counters {
		for r := range sums {
			sums[r] += ofShard[index][r].Load()
		}
	}
	return sums
}

// replace puts a new file in use.
func (s *Service) replace(set *policy.Set) {
	set.Succeed(s.current.Load().Set, s.Now())
	s.use(set)
}

// use puts policies in force with the edits that they have. A limit that stays keeps its counts, less the calls that are under way.
func (s *Service) use(set *policy.Set) {
	next := &loaded{Set: set, counters: make([][]counters, len(s.workers)), stored: set.Stored()}
	for shard := range next.counters {
		next.counters[shard] = make([]counters, len(set.Names))
	}
	indexes := make(map[policy.Name]int, len(set.Names))
	for i, name := range set.Names {
		indexes[name] = i
	}
	s.counting.Lock() // so that no reader sees a count fall
	defer s.counting.Unlock()
	old := s.current.Load()
	for i, name := range old.Names {
		if index, stays := indexes[name]; stays {
			for r, sum := range old.sums(i) {
				next.counters[0][index][r].Store(sum)
			}
		}
	}
	s.current.Store(next)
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
	status := Status{Digest: set.Digest, Policies: len(set.Policies), LoadFailed: s.LoadError() != nil}
	for i := range s.workers {
		status.Blocked += s.workers[i].blocked.Load()
		status.Unknown += s.workers[i].unknown.Load()
	}
	return status
}

// EachCount tells how often each result has occurred, for the limits that have had any call.
func (s *Service) EachCount(tell func(name policy.Name, result string, count uint64)) {
	s.counting.Lock()
	defer s.counting.Unlock()
	file := s.current.Load()
	for i, name := range file.Names {
		if sums := file.sums(i); sums != [results]uint64{} {
			for r, sum := range sums {
				tell(name, resultNames[r], sum)
			}
		}
	}
}
