package policycmd

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/drift"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/shard"
)

// A Service has the policies of one server. A method that takes a key needs that key's shard. Any
// goroutine may call the others.
type Service struct {
	Drift drift.Tracker // the server sets its Options
	// CalendarInCall is set for good when a call has brought its own limit that follows the calendar.
	// On the fast path, the caches of parsed limits set it at a miss, so it costs a call nothing.
	CalendarInCall atomic.Bool
	// PlanInCall is set for good when a call has named a plan, which cellserver usage has to allow for. No decision reads it.
	PlanInCall atomic.Bool
	// Now returns the time of the shards' next calls, in Unix ns.
	Now func() int64

	shards  *shard.Set
	log     *logging.Logger
	path    string // "": the server has no policy file
	current atomic.Pointer[loaded]
	workers []worker // by shard

	loading   sync.Mutex
	seen      fileState             // of the last load; guarded by loading
	keeper    Keeper                // nil before KeepWith; guarded by loading
	resumed   *policy.Set           // what was in force before the start, until Begin; nil: unknown
	isKept    atomic.Bool           // what the keeper has last reported
	loadError atomic.Pointer[error] // see LoadError
	counting  sync.Mutex            // held to read the counters, and to carry them over to a new file

	closing     sync.Mutex
	unclosed    []engine.Key // the records for CloseRecords; guarded by closing
	hasUnclosed atomic.Bool
}

// A worker is the memory that commands use on one shard. Only the shard's holder may use it, except
// that anyone may read the counters.
type worker struct {
	shard       *shard.Shard
	announced   []*Check
	prefetched  *policy.Policy // for the last of them
	resolver    policy.Resolver
	assignments policy.Assignments
	decisions   []gcra.Decision
	enforced    []gcra.Decision
	indexes     []int   // of enforced, among all limits of the call
	encoded     []byte  // the last record of a ticket
	resetKey    []byte  // the last key of a reset's time
	check       Check   // of a call outside a batch
	request     Request // the same, of triples
	noted       *loaded // the file whose suffixes the engine has been told
	siblings    siblings

	counterChanges uint64 // the engine's changes that decisions have made

	blocked, unknown atomic.Uint64
	tickets          [ticketEvents]atomic.Uint64
	_                [cacheLineBytes]byte
}

const cacheLineBytes = 64

// New reads the policy file, unless path is empty. With a file, the shards must be ForPolicies.
func New(path string, shards *shard.Set, log *logging.Logger, now func() int64) (*Service, error) {
	return Resume(nil, path, shards, log, now)
}

// Resume is New for a server that has kept its policies, unless they are nil. They are in force until the file replaces
// them, as if it had just changed. So a fault of the file is no error, but a LoadError.
func Resume(kept *policy.Set, path string, shards *shard.Set, log *logging.Logger, now func() int64) (*Service, error) {
	s := &Service{shards: shards, log: log, Now: now, path: path, resumed: kept, workers: make([]worker, shards.Count())}
	for i := range s.workers {
		s.workers[i].shard = shards.At(i)
		s.workers[i].resolver.UsedCalendar = &s.CalendarInCall
	}
	s.current.Store(&loaded{Set: new(policy.Set)})
	if path == "" {
		return s, nil
	}
	if !shards.IsForPolicies() {
		panic("policycmd: the shards would not find the counters")
	}
	if kept == nil {
		return s, s.load(onChange)
	}
	s.use(kept)
	s.Refresh()
	return s, nil
}

// on returns the engine and the worker of a key's shard.
func (s *Service) on(key *engine.Key) (*engine.Engine, *worker) {
	w := &s.workers[s.shards.OfHash(key.Hash)]
	return w.shard.Engine(), w
}

const errAssignments = argv.ReplyError("WRONGTYPE the key of this identity's assignments, cl:{id}, holds something else: CL.RESET id removes it")

// decode returns the stored assignments that have not ended. They are valid until the engine stores a
// string, and until the next call.
func (w *worker) decode(stored []byte, e *engine.Engine) (as policy.Assignments, err error) {
	if stored == nil {
		return nil, nil
	}
	if w.assignments, err = limitstate.DecodeAssignments(w.assignments[:0], stored, nowMillis(e)); err != nil {
		return nil, errAssignments
	}
	return w.assignments, nil
}

// readAssignments is decode for a key, with a result that stays valid.
func readAssignments(e *engine.Engine, key *engine.Key) (policy.Assignments, error) {
	as, err := limitstate.DecodeAssignments(nil, slices.Clone(e.PeekString(key)), nowMillis(e))
	if err != nil {
		return nil, errAssignments
	}
	return as, nil
}

func storeAssignments(e *engine.Engine, key engine.Key, as policy.Assignments) {
	switch value, endMillis := limitstate.EncodeAssignments(as); {
	case len(as) == 0:
		e.Delete(key)
	case endMillis == limitstate.Lasting:
		e.StoreVerbatim(key, value, engine.NoExpiry)
	default:
		e.StoreVerbatim(key, value, endMillis)
	}
}

const nanosPerMilli = 1_000_000

func nowMillis(e *engine.Engine) int64 { return e.Now() / nanosPerMilli }

// errUnknown names a policy, plan or limit that the file lacks.
func (s *Service) errUnknown(what string, name []byte) error {
	end := "'"
	if s.path == "" {
		end = "': the server has no policy-file"
	}
	return argv.ReplyError("ERR unknown " + what + " '" + argv.Printed(name[:min(len(name), 128)]) + end)
}
