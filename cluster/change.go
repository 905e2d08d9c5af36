package cluster

import (
	"errors"
	"fmt"
	"time"
)

// An Action says what a Change does.
type Action string

// The actions. By is the node that was asked for the change; Node, Slots and Epoch are further arguments.
const (
	Found     Action = "found"     // begin with Map
	Join      Action = "join"      // add Joins, with Slots
	Forget    Action = "forget"    // remove Node
	Address   Action = "address"   // Joins, a node of the cluster, has another address
	AddSlots  Action = "addslots"  // By gets Slots, which nobody has
	DelSlots  Action = "delslots"  // nobody has Slots any more, which By had
	Import    Action = "import"    // Slots are to come from Node to By
	Migrate   Action = "migrate"   // Slots are to go from By to Node
	Stable    Action = "stable"    // Slots stay where they are
	Give      Action = "give"      // Node gets Slots
	Begin     Action = "begin"     // Jobs are to be done
	Open      Action = "open"      // By lets the target of Job take in Slots; Why it has to do so again
	Hand      Action = "hand"      // By hands over to Node what Job has opened by the entry Since
	End       Action = "end"       // Job ends in State, and Why
	Replicate Action = "replicate" // By follows Node
	Promote   Action = "promote"   // By takes over from its master, which has failed if it is Node
	Resume    Action = "resume"    // By goes on after a start, or after it has promised in vain to stop for a replica
	Fail      Action = "fail"      // Node is silent
	Alive     Action = "alive"     // Node is heard, and its leases last for Lease
	SetEpoch  Action = "setepoch"  // the only node's epoch is Epoch
	BumpEpoch Action = "bumpepoch" // By gets the greatest epoch, unless it has that
)

// A Change is an entry of the log whose state is a Topology.
type Change struct {
	Action Action
	By     string  `json:",omitempty"`
	Node   string  `json:",omitempty"`
	Slots  []Range `json:",omitempty"`
	// Yielded says that whoever loses slots was asked. For Promote, the master has promised to stop deciding. For Give, the owner had no
	// keys left, and none are born there while the slot moves.
	Yielded bool `json:",omitempty"`
	// AsOf is the index of the map by which somebody has planned to Promote. If the master or its replica has gone on since, what it said
	// before does not count, and nobody takes over. Likewise for Give, the map by which the owner was asked.
	AsOf uint64 `json:",omitempty"`
	// Term is that of the leader which has found that a node has no lease. Under another leader the node may have one again.
	Term  uint64    `json:",omitempty"`
	Epoch uint64    `json:",omitempty"`
	Joins *Node     `json:",omitempty"`
	Map   *Topology `json:",omitempty"`

	Lease time.Duration `json:",omitempty"`

	Jobs  []Job    `json:",omitempty"`
	Job   string   `json:",omitempty"` // its ID
	Since uint64   `json:",omitempty"`
	State JobState `json:",omitempty"`
	Why   string   `json:",omitempty"`
	Time  int64    `json:",omitempty"` // when the leader took it: Unix ms, for people
}

// ErrOutdated is why a change is not made whose leader was replaced before the log had it.
var ErrOutdated = errors.New("cluster: the leader that wanted this change was replaced")

// HoldsIn reports whether the change may be made by an entry of that term.
func (c *Change) HoldsIn(term uint64) bool { return c.Term == 0 || c.Term == term }

// IsRepeatable reports whether it does no harm to make the change again if it is unknown whether it was made: the map and the answer are
// the same after the second time.
func (c *Change) IsRepeatable() bool {
	switch c.Action {
	case Join, Forget, Address, Import, Migrate, Stable, Give, Begin, Open, Hand, End, Replicate, Promote, Resume, Fail, Alive:
		return true
	}
	return false
}

// ErrUnknownAction means that a later version of the program has written the change. Whoever gets it has an outdated map from then
// on, and must not act on it.
var ErrUnknownAction = errors.New("cluster: the log has an entry that this version does not know")

// refusal is why a change cannot be, in the words in which Redis says so.
func refusal(format string, args ...any) error { return fmt.Errorf("ERR "+format, args...) }
