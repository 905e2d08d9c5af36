package consensus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/consensus/boottime"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// Options say who a member is and what it uses.
type Options struct {
	Disk  vfs.FS
	Path  string        // of the file that keeps the map: cluster-config-file. The log is in a folder beside it
	Self  cluster.Node  // where others reach this server. It has no ID: that is in the file, or new
	NewID func() string // a random ID
	Learn func()        // Map returns something else now. It is called by any goroutine, also within Open, and must not block
	// Dial connects to the bus of another node: what is written arrives at its Member.Serve. to.Host may be a name.
	Dial        func(ctx context.Context, to *cluster.Node) (net.Conn, error)
	NodeTimeout func() time.Duration // for how long a node must be silent to have failed
	Log         func(line string)    // a warning
	// Report says how this server is, and the index of the map that it goes by. The member fills in who it is.
	Report func() cluster.Report
	// Yield has all clients wait, until Resume, and returns where the stream of changes ends then.
	Yield  func(ctx context.Context) (Ending, error)
	Resume func()
	// Succeed has this replica take over from its master.
	Succeed func() error
	Deliver func(message *Message) // to this server's subscribers
	// Vacates reports whether this server has no keys of a slot any more. It goes by the latest map.
	Vacates func(slot int) bool
	// Carry has all calls on slots wait, until Release, and then calls ship with all their keys, some at a time.
	Carry func(slots []cluster.Range, ship func(keys []Key, strings []StringKey) error) error
	// Release lets the calls go on by the latest map.
	Release func()
	// TakeIn stores keys. It goes by the latest map.
	TakeIn func(cargo *Cargo) error
	// HearProfile and Profile, if both are set, take another node's profile and return this one's: see
	// ExchangeProfiles.
	HearProfile func(from *cluster.Node, profile string)
	Profile     func() string
	// Writing, if set, is called before each write to the Raft log, and its result after that.
	Writing func() (done func())
	// CheckMove, if set, returns why this node takes no part in moving slots, or nil.
	CheckMove func() error
	// Saved, if set, returns a revision that the server's files have, if it knows one.
	Saved func() (saved revision.Revision, known bool)
	// HearTime, if set, gets Time and Clocks of a cluster.Briefing, before the lease that comes with it.
	HearTime func(nanos int64, clocks int)
}

// patience is how long a change of the cluster may take: several elections.
const patience = 10 * time.Second

// A Member is this server's part in a cluster.
type Member struct {
	options  Options
	ctx      context.Context // ends with the member
	end      context.CancelFunc
	current  atomic.Pointer[record]
	group    atomic.Pointer[group] // nil: the member is alone
	lease    lease
	silent   atomic.Pointer[[]string]
	process  string // differs after each start
	book     addressBook
	links    links
	conns    connections
	messages chan *Message // for other nodes
	turn     chan struct{} // held by whoever makes it alone or not, or changes what a lone member knows

	releases  releases
	briefings briefings
	pauses    atomic.Uint64                     // grows with each pause for a replica; see resumeLater
	promotion atomic.Int32                      // see forks.go
	forced    atomic.Int32                      // how many forced failovers are under way
	loaded    atomic.Pointer[revision.Revision] // in the files at the start; nil until they are read

	// otherGenerations counts the handshakes with nodes that were in another generation.
	otherGenerations atomic.Uint64

	announced      atomic.Pointer[cluster.Node] // set by Announce; nil: options.Self
	proposed       atomic.Pointer[cluster.Node] // the address that the cluster was last told
	localHost      atomic.Pointer[string]       // from which another node was last reached
	addressChanged chan struct{}                // wakes keepAddress
	masterResumed  chan struct{}                // wakes keepLease
}

// begins waits until nobody else changes whether the member is alone. Afterwards the caller calls ends.
func (m *Member) begins(ctx context.Context) error {
	select {
	case m.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return errors.New("ERR This node is joining or leaving a cluster: try again later")
	}
}

func (m *Member) ends() { <-m.turn }

// self returns what others are told of this server. A host that it does not know itself it may have learned from others.
func (m *Member) self(id string) *cluster.Node {
	n := m.configuredAddress()
	n.ID = id
	if r := m.current.Load(); n.Host == "" && r != nil && r.Map.Node(id) != nil {
		n.Host = r.Map.Node(id).Host
	}
	return &n
}

// bootTime is the clock of leases.
func bootTime() time.Duration { return boottime.Now() }

// A lease is a node's right to decide, by bootTime.
type lease struct {
	mu     sync.Mutex
	rules  cluster.Lease
	length time.Duration // of the last lease, which the leader has to allow for until a shorter one replaces it
	until  atomic.Int64  // when it ends, for those who must not wait for mu
}

// use has a function look at the lease, or change it.
func (l *lease) use(do func(rules *cluster.Lease)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	do(&l.rules)
	l.until.Store(int64(l.rules.Until()))
}

// begin lets a node decide for a while that was alone until now: nobody can have taken over from it, or have its promise to wait.
func (l *lease) begin(until time.Duration) {
	l.use(func(rules *cluster.Lease) {
		*rules = cluster.Lease{}
		rules.Extend(0, until)
	})
}

// Map returns the map as far as the member knows it, and the member's ID.
func (m *Member) Map() (topology *cluster.Topology, self string) {
	r := m.current.Load()
	return r.Map, r.ID
}

// begin makes the member the only node of a new cluster.
func (m *Member) begin(id string) error {
	return m.learn(&record{ID: id, Map: cluster.New(*m.self(id))})
}

// learn replaces what the member knows, in its file first.
func (m *Member) learn(r *record) error {
	if err := r.save(m.options.Disk, m.options.Path); err != nil {
		return fmt.Errorf("ERR The map can't be saved: %w", err)
	}
	m.current.Store(r)
	m.options.Learn()
	return nil
}

// update changes what the member knows, and leaves saving it to keepFile.
func (m *Member) update(change func(r *record)) {
	for {
		before := m.current.Load()
		next := *before
		if change(&next); m.current.CompareAndSwap(before, &next) {
			return
		}
	}
}

// follow learns the map from the log. While a newcomer reads what was before it, it keeps to its own; so does a member that has been here
// before and starts with the log's beginning.
func (m *Member) follow(t *cluster.Topology) {
	r := m.current.Load()
	if t.Index <= r.Map.Index || r.isNewcomerTo(t) {
		return
	}
	if n := t.Node(r.ID); n != nil && !n.IsMaster() {
		m.lease.use((*cluster.Lease).Follow) // whoever this node has yielded to has taken over
		if t.Node(n.Master).Since > r.Map.Index {
			signal(m.masterResumed)
		}
		if n.Failed && !t.Node(n.Master).Failed {
			m.briefings.assumeMasterDecides()
		}
	}
	m.update(func(r *record) { r.Joined, r.Founds, r.Map = true, false, t })
	m.checkAddress(t, r.ID)
	m.options.Learn()
}

// saveEvery is how often what the log says is written to the file. That is safe without: the file only makes for a quicker start.
const saveEvery = time.Second

// keepFile saves what the member learns from the log, and keeps room for that, until the group ends.
func (m *Member) keepFile(g *group) {
	var saved *record
	noted := bootTime()
	for ended, failing := false, false; !ended; {
		_ = g.keepReserve() // or else in the next round; raft tells when the log itself fails
		select {
		case <-time.After(saveEvery):
		case <-g.ctx.Done():
			ended = true
		}
		if m.noteSaved(bootTime()-noted >= noteSavedEvery) {
			noted = bootTime()
		}
		if r := m.current.Load(); r != saved {
			err := r.save(m.options.Disk, m.options.Path)
			switch {
			case err == nil:
				saved = r
			case !failing:
				m.options.Log(fmt.Sprintf("%s can't be written, which is tried again every second: %v", m.options.Path, err))
			}
			failing = err != nil
		}
	}
}

// Connections returns those to and from other nodes, the latest last.
func (m *Member) Connections() []Connection { return m.conns.list() }

// find looks for a node in what this member knows, or, while it leads others whom it does not know yet, in the log; and last
// in the address book.
func (m *Member) find(id string) *cluster.Node {
	known, _ := m.Map()
	if n := known.Node(id); n != nil {
		return n
	}
	if g := m.group.Load(); g != nil {
		state, _ := g.machine.latest()
		if n := state.Node(id); n != nil {
			return n
		}
	}
	return m.book.find(id)
}

// errUnreachable means that a node was not asked.
var errUnreachable = errors.New("the node can't be reached")

// ask asks a node one thing. A link that was used before may be dead, so it is only for what may be asked twice.
func (m *Member) ask(ctx context.Context, to *cluster.Node, q *request) (*answer, error) {
	g := m.group.Load()
	if q.isRepeatable() {
		if l := m.links.take(to.ID, g); l != nil {
			if a, err := l.ask(ctx, q); err == nil {
				m.links.keep(to.ID, l)
				return a, nil
			}
			for ; l != nil; l = m.links.take(to.ID, g) { // the others would each have to time out too
				_ = l.Close()
			}
		}
	}
	l, err := m.dialLink(ctx, to)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnreachable, err)
	}
	l.group = g
	a, err := l.ask(ctx, q)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	m.links.keep(to.ID, l)
	return a, nil
}
