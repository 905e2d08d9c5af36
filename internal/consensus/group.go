package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/consensus/raftlog"
)

// A group is this member's part in the log that the nodes of a cluster share.
type group struct {
	log       func(line string)
	self      string
	raft      *raft.Raft
	machine   *machine
	stream    *stream
	transport *transport
	store     *raftlog.Store
	folder    string
	founds    *cluster.Topology // the map with which the log begins, if this member has founded the group

	ctx     context.Context // ends with the group
	end     context.CancelFunc
	duties  sync.WaitGroup
	stir    chan struct{} // the leader has something to arrange
	refused chan struct{} // it has refused a lease, and may have to see to that

	lease func() time.Duration // how long leases last
	terms reign

	progress progress

	steppingDown atomic.Int32 // calls of StepDown that are under way
	stalled      atomic.Bool  // see SetStalled

	generation uint64
	superseded sync.Once // by a later generation
}

const (
	// slowestElection is the longest time without a leader after which the others elect another, and electionsPerTimeout how many such
	// times there are in a node-timeout: the new leader must be there before the masters' leases run out.
	slowestElection     = time.Second
	electionsPerTimeout = 3
	// fastestElection keeps short pauses of a machine from ending a leader's term.
	fastestElection = 100 * time.Millisecond
	// keptSnapshots is how many snapshots of the map are kept: one more than needed, for the case that it is damaged.
	keptSnapshots = 2
	// cachedEntries is how many of the latest entries raft finds in memory.
	cachedEntries = 64
)

// electionAfter returns for how long a leader must be silent to be replaced.
func electionAfter(nodeTimeout time.Duration) time.Duration {
	return min(slowestElection, max(fastestElection, nodeTimeout/electionsPerTimeout))
}

// A groupPlan says how to open a group.
type groupPlan struct {
	ctx      context.Context // ends with the member
	self     string
	folder   string            // for the log
	founds   *cluster.Topology // the map with which the log begins, if this member founds the group
	lease    func() time.Duration
	election time.Duration // for how long a leader must be silent to be replaced
	learn    func(t *cluster.Topology)
	dial     func(ctx context.Context, id string) (net.Conn, error)
	log      func(line string)
	writing  func() (done func())

	generation uint64
	applied    uint64 // an index that the log is known to have had
}

// openGroup opens the log of a member. A new one waits for a leader to send it entries, unless it founds the group.
func openGroup(p *groupPlan) (*group, error) {
	g := &group{log: p.log, self: p.self, folder: p.folder, founds: p.founds, lease: p.lease, stir: make(chan struct{}, 1), refused: make(chan struct{}, 1)}
	if err := os.MkdirAll(g.folder, 0o700); err != nil {
		return nil, explainStore(g.folder, err)
	}
	g.ctx, g.end = context.WithCancel(p.ctx)
	g.machine = newMachine(p.learn, p.log)
	g.generation = p.generation
	g.stream = newStream(g.ctx, p.self, p.dial)
	whileOpen := func(line string) {
		if g.ctx.Err() == nil { // afterwards raft complains of the connections that were closed on purpose
			p.log(line)
		}
	}
	log := hclog.New(&hclog.LoggerOptions{Name: "raft", Level: hclog.Error, Output: &grumble{log: whileOpen, last: make(map[string]time.Duration)}, DisableTime: true})
	if err := catchPanic(func() error { return g.open(log, p) }); err != nil {
		g.end()
		if g.store != nil {
			err = errors.Join(err, g.store.Close())
		}
		return nil, explainStore(g.folder, err)
	}
	g.transport.raft.Store(g.raft)
	g.stream.suspended.Store(g.raft.LastIndex() < p.applied)
	g.duties.Go(g.lead)
	return g, nil
}

func (g *group) open(log hclog.Logger, p *groupPlan) (err error) {
	election := p.election
	if g.store, err = openStore(g.folder); err != nil {
		return err
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(g.folder, keptSnapshots, log)
	if err != nil {
		return err
	}
	config := raft.DefaultConfig()
	config.LocalID, config.Logger, config.ShutdownOnRemove = raft.ServerID(g.self), log, false
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = election, election, election
	config.CommitTimeout = election / 2 // apply tells the others sooner what is agreed on, and nothing else is urgent
	g.transport = newTransport(g.ctx, &raft.NetworkTransportConfig{
		Stream: g.stream, Logger: log, MaxPool: 3, Timeout: 5 * election,
		MaxRPCsInFlight: 1, // with more, a follower can be left behind for ever: hashicorp/raft#611
	})
	if g.founds != nil {
		if err := g.bootstrap(config, snapshots); err != nil {
			return errors.Join(err, g.transport.Close())
		}
	}
	store := watchedStore{g.store, p.writing}
	cached, err := raft.NewLogCache(cachedEntries, store)
	if err != nil {
		return errors.Join(err, g.transport.Close())
	}
	g.raft, err = raft.NewRaft(config, g.machine, cached, &steadyStore{store, g.ctx, g.log}, snapshots, g.transport)
	if err != nil {
		return errors.Join(err, g.transport.Close())
	}
	return nil
}

// bootstrap makes this node the only voter of an empty log.
func (g *group) bootstrap(config *raft.Config, snapshots raft.SnapshotStore) error {
	if last, err := g.store.LastIndex(); err != nil || last > 0 {
		return err
	}
	// raft writes the term before the entry. After a crash in between, it would refuse to try again.
	if err := g.store.SetUint64([]byte("CurrentTerm"), 0); err != nil {
		return err
	}
	first := raft.Configuration{Servers: []raft.Server{{ID: config.LocalID, Address: g.transport.LocalAddr()}}}
	return raft.BootstrapCluster(config, g.store, g.store, snapshots, g.transport, first)
}

// close ends the group's work; its files remain.
func (g *group) close() error {
	g.end()
	closed := make(chan error, 1)
	go func() {
		err := g.raft.Shutdown().Error()
		g.duties.Wait()
		closed <- errors.Join(err, g.transport.Close(), g.store.Close())
	}()
	select {
	case err := <-closed:
		return err
	case <-time.After(closePatience):
		return errors.New("the cluster's log is not closed: its disk does not answer")
	}
}

// closePatience is how long closing the log may take.
const closePatience = 5 * time.Second

// leader returns the ID of the leader, if there is one.
func (g *group) leader() string {
	_, id := g.raft.LeaderWithID()
	return string(id)
}

var (
	errNoLeader = errors.New("ERR The map can't be changed now: a majority of the voting nodes can't be reached")
	errUnknown  = errors.New("ERR It is unknown whether the change was made: the leader was replaced. Look at CLUSTER NODES")
)

// result waits for a future. When raft shuts down, it never resolves those that are still in its queues,
// such as an entry that is committed but not yet applied, or a transfer of the leadership.
func (g *group) result(future raft.Future) error { return g.resultWithin(context.Background(), future) }

// resultWithin is result for a caller that may give up sooner.
func (g *group) resultWithin(ctx context.Context, future raft.Future) error {
	returned := make(chan struct{})
	defer close(returned)
	unblockOn(returned, future) // or the goroutine could wait for ever
	done := make(chan error, 1)
	go func() { done <- future.Error() }()
	select {
	case err := <-done:
		return err
	case <-g.ctx.Done():
		return raft.ErrRaftShutdown
	case <-ctx.Done():
		return ctx.Err()
	}
}

// unblockOn makes a future's Error return once a channel is closed. raft has a field for that, but sets it
// only for snapshots, and does not export the types of its futures.
func unblockOn(closed chan struct{}, future raft.Future) {
	if pending := reflect.ValueOf(future); pending.Kind() == reflect.Pointer { // any other is a refusal, which never blocks
		pending.Elem().FieldByName("ShutdownCh").Set(reflect.ValueOf(closed))
	}
}

// applyTimeout is how long an entry may wait for its place in the log.
const applyTimeout = time.Second

// apply has an entry agreed on, and returns its index. It returns errNoLeader, and has done nothing, if this node does not lead.
func (g *group) apply(c *cluster.Change) (index uint64, err error) {
	if state, refused := g.dryRun(c); state != nil {
		return state.Index, refused
	}
	if state, _ := g.machine.latest(); c.Action == cluster.Join && len(state.Nodes()) == 0 {
		return 0, errNoLeader // the founder has restarted, and its own entry must come first
	}
	stamped := *c
	stamped.Time = time.Now().UnixMilli()
	entry, err := json.Marshal(&stamped)
	if err != nil {
		panic(err) // a change has nothing that can't be encoded
	}
	future := g.raft.Apply(entry, applyTimeout)
	switch err := g.result(future); {
	case err == nil:
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return 0, errNoLeader
	default:
		return 0, errUnknown
	}
	g.transport.announceCommit()
	refused, _ := future.Response().(error)
	if errors.Is(refused, cluster.ErrOutdated) {
		return 0, errNoLeader
	}
	return future.Index(), refused
}
