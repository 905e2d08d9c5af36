package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
)

// A Node is a server of the cluster.
type Node struct {
	ID       string // 40 hex digits
	Host     string // its IP address
	Port     int    // 0: only TLS is served
	TLSPort  int    // 0: no TLS is served
	Hostname string // if it has announced one
	Master   string // the ID of the node that it follows; empty: it is a master
	Epoch    uint64 // of a master: grows when it gets slots from another, and no two have the same
	Failed   bool   // it was silent for too long
	Lost     uint64 // the last entry of the log that took slots from it
	Since    uint64 // the last entry by which it has its part, or goes on with it. What it has said before does not count any more

	// Lease is how long its leases last at most, which a new leader has to wait for; 0: not yet known.
	Lease time.Duration `json:",omitempty"`
}

// IsAt reports whether others find two nodes in the same place.
func (n *Node) IsAt(other *Node) bool {
	return n.Host == other.Host && n.Port == other.Port && n.TLSPort == other.TLSPort && n.Hostname == other.Hostname
}

// IsMaster reports whether the node may own slots.
func (n *Node) IsMaster() bool { return n.Master == "" }

// A Move is a slot's way to another owner. First the target imports the slot: it decides on keys about which a client was told to ask
// there. Then the owner migrates it: clients are told so about all keys that it does not have.
type Move struct {
	To        string
	Migrating bool
}

// A Job moves ranges of slots from one master to another, a batch at a time. Since it is part of the map, all nodes say the same of it, and
// whoever takes over from its source goes on with it.
type Job struct {
	ID       string
	Slots    []Range
	From, To string // the IDs of the masters
	State    JobState
	Why      string // it has ended like that, or had to try again
	Retries  int

	Created, Started, Updated int64 // Unix ms. Started is 0 while it waits for others of its source

	Batch []Range // the slots that the target is taking in now; the source decides on them until it hands them over
	Since uint64  // the entry of the log that began with them. It tells an attempt from those before it
}

// A JobState says how far a Job has got.
type JobState string

// The states of a Job.
const (
	Running   JobState = ""
	Done      JobState = "done"
	Cancelled JobState = "cancelled"
	Failed    JobState = "failed"
)

// A Topology is the map of a cluster: which nodes there are, and which of them owns each slot. It never changes; Apply returns
// another.
type Topology struct {
	Index uint64 // of the last entry of the log that has changed it
	Epoch uint64 // the greatest of any node, ever

	nodes     []Node // by ID
	owners    [slot.Count]ownerNumber
	moves     map[int]Move
	jobs      []Job    // in the order in which they began
	forgotten []string // IDs of former nodes, the latest last
}

// An ownerNumber is the place of a slot's owner among the nodes, counted from 1; 0: the slot has none. Each change copies all of them, which
// takes a twentieth of the time that copying IDs would.
type ownerNumber uint16

// New returns the map of a cluster that has one node, without slots.
func New(self Node) *Topology { return &Topology{nodes: []Node{self}} }

// Nodes returns all nodes by ID. The caller must not change them.
func (t *Topology) Nodes() []Node { return t.nodes }

// Node returns the node with an ID, or nil.
func (t *Topology) Node(id string) *Node {
	if number := t.number(id); number > 0 {
		return &t.nodes[number-1]
	}
	return nil
}

// number returns a node's number; 0: there is no such node.
func (t *Topology) number(id string) ownerNumber {
	i, found := slices.BinarySearchFunc(t.nodes, id, func(n Node, id string) int { return cmp.Compare(n.ID, id) })
	if !found {
		return 0
	}
	return ownerNumber(i + 1)
}

// Owner returns the master that a slot belongs to, or nil.
func (t *Topology) Owner(slot int) *Node {
	if number := t.owners[slot]; number > 0 {
		return &t.nodes[number-1]
	}
	return nil
}

// Move returns where a slot is on its way to, if it is.
func (t *Topology) Move(slot int) (move Move, isOpen bool) {
	move, isOpen = t.moves[slot]
	return move, isOpen
}

// IsImported reports whether a slot is on its way to a node.
func (t *Topology) IsImported(slot int, id string) bool {
	move, isOpen := t.moves[slot]
	return isOpen && move.To == id
}

// OwnerOf returns who has slots. unserved is the first that nobody has, or -1, and isOne reports whether all have the same owner.
func (t *Topology) OwnerOf(slots []Range) (owner *Node, unserved int, isOne bool) {
	for _, slot := range SlotsOf(slots) {
		switch of := t.Owner(slot); {
		case of == nil:
			return nil, slot, false
		case owner != nil && owner != of:
			return nil, -1, false
		default:
			owner = of
		}
	}
	return owner, -1, true
}

// A holding is slots in a row that have the same owner.
type holding struct {
	Range
	owner string
}

// holdings returns all slots that have an owner, in order.
func (t *Topology) holdings() (all []holding) {
	for first, next := 0, 0; first < slot.Count; first = next {
		owner := t.owners[first]
		for next = first + 1; next < slot.Count && t.owners[next] == owner; next++ {
		}
		if owner > 0 {
			all = append(all, holding{Range{first, next - 1}, t.nodes[owner-1].ID})
		}
	}
	return all
}

// slotsByOwner returns the slots of every master that has any.
func (t *Topology) slotsByOwner() map[string][]Range {
	slots := make(map[string][]Range)
	for _, h := range t.holdings() {
		slots[h.owner] = append(slots[h.owner], h.Range)
	}
	return slots
}

// Slots returns the slots that a master owns.
func (t *Topology) Slots(id string) []Range { return t.slotsByOwner()[id] }

// Replicas returns the nodes that follow a master.
func (t *Topology) Replicas(id string) (replicas []*Node) {
	for i := range t.nodes {
		if t.nodes[i].Master == id {
			replicas = append(replicas, &t.nodes[i])
		}
	}
	return replicas
}

// A Census counts the nodes and the slots of a cluster, as one node sees them.
type Census struct {
	Masters, Replicas, Failed int // nodes; those that have failed are masters or replicas too
	Owners                    int // masters that have slots
	Assigned, Served, Own     int // slots: that have an owner, whose owner has not failed, and is this node
	Moving                    int // slots that are on their way to another owner
}

// count makes the census of the node with that ID.
func (t *Topology) count(self string) Census {
	slots := make([]int, 1+len(t.nodes)) // by their owner's number
	for _, owner := range &t.owners {
		slots[owner]++
	}
	c := Census{Assigned: slot.Count - slots[0], Moving: len(t.moves)}
	for i := range t.nodes {
		n, owned := &t.nodes[i], slots[1+i]
		if n.IsMaster() {
			c.Masters++
		} else {
			c.Replicas++
		}
		if owned > 0 {
			c.Owners++
		}
		if n.Failed {
			c.Failed++
			continue
		}
		c.Served += owned
		if n.ID == self {
			c.Own = owned
		}
	}
	return c
}

// Equal reports whether two maps say the same.
func (t *Topology) Equal(other *Topology) bool {
	return t.Index == other.Index && t.Epoch == other.Epoch && t.owners == other.owners && slices.Equal(t.nodes, other.nodes) &&
		maps.Equal(t.moves, other.moves) && slices.Equal(t.forgotten, other.forgotten) && reflect.DeepEqual(t.jobs, other.jobs)
}

func (t *Topology) clone() *Topology {
	next := *t
	next.nodes, next.moves = slices.Clone(t.nodes), maps.Clone(t.moves)
	next.jobs, next.forgotten = slices.Clone(t.jobs), slices.Clone(t.forgotten)
	if next.moves == nil {
		next.moves = make(map[int]Move)
	}
	return &next
}

// topologyVersion is the version of the encoding. A program refuses a map that a later one has written.
const topologyVersion = 1

// encodedTopology is a Topology as a file and a snapshot of the log have it.
type encodedTopology struct {
	Version   int
	Index     uint64
	Epoch     uint64
	Nodes     []Node
	Slots     map[string][]Range // by owner
	Moves     map[int]Move
	Jobs      []Job
	Forgotten []string
}

// MarshalJSON encodes the map for UnmarshalJSON.
func (t *Topology) MarshalJSON() ([]byte, error) {
	return json.Marshal(encodedTopology{topologyVersion, t.Index, t.Epoch, t.nodes, t.slotsByOwner(), t.moves, t.jobs, t.forgotten})
}

// UnmarshalJSON reads what MarshalJSON has written.
func (t *Topology) UnmarshalJSON(data []byte) error {
	var encoded encodedTopology
	if err := json.Unmarshal(data, &encoded); err != nil {
		return err
	}
	if encoded.Version != topologyVersion {
		return fmt.Errorf("cluster: the map has version %d, and this program knows version %d", encoded.Version, topologyVersion)
	}
	*t = Topology{Index: encoded.Index, Epoch: encoded.Epoch, nodes: encoded.Nodes, moves: encoded.Moves, jobs: encoded.Jobs, forgotten: encoded.Forgotten}
	for id, ranges := range encoded.Slots {
		number := t.number(id)
		if number == 0 {
			return fmt.Errorf("cluster: the map has slots of %s, which is no node of it", id)
		}
		for _, slot := range SlotsOf(ranges) {
			t.owners[slot] = number
		}
	}
	return nil
}

// SameShard reports whether two nodes are in the map, and have the keys of the same master.
func (t *Topology) SameShard(a, b string) bool {
	m, n := t.Node(a), t.Node(b)
	return m != nil && n != nil && cmp.Or(m.Master, m.ID) == cmp.Or(n.Master, n.ID)
}
