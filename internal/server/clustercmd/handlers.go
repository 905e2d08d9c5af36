package clustercmd

import (
	"context"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/resp"
)

// A Node is what the commands use of a server in cluster mode.
type Node struct {
	Member  *consensus.Member
	Shards  *shard.Set
	Stream  *replication.Stream
	Network network.Network

	// ShownView returns the latest map, as commands describe it.
	ShownView func() *cluster.View
	// LinkState reports whether the server follows a master, and whether its stream is coming.
	LinkState func() (isReplica, linkIsUp bool)

	// The following wait for shards, so only work in the background may call them.

	// ShowMap has the loops go by the latest map.
	ShowMap func()
	// CatchUp waits until this replica has all changes of its master.
	CatchUp func(ctx context.Context, end consensus.Ending) error
	// Flush deletes all keys.
	Flush func()
	// CheckOtherDatabases returns an error if the node has keys that need it to own all slots.
	CheckOtherDatabases func() error
}

// A Caller is the client that has sent a command. Work in the background must not use it.
type Caller interface {
	// InBackground runs work on another goroutine, and then replies with what that returns.
	InBackground(args [][]byte, w *resp.Writer, work func() (reply func(w *resp.Writer)))
	// Exclusively runs step while nothing else uses the shards.
	Exclusively(shards []int, step func())
	// InStep reports whether the command is part of a transaction or a script.
	InStep() bool
	// RefusesInStep is InStep, and writes the error if so.
	RefusesInStep(w *resp.Writer) bool
	// IsTLS reports whether the client has to be sent to TLS ports.
	IsTLS() bool
}

// A Call is what one command runs with.
type Call struct {
	Node   *Node
	Caller Caller
}

func (c Call) isReplica() bool {
	isReplica, _ := c.Node.LinkState()
	return isReplica
}

// A Handler appends exactly one reply, itself or through InBackground.
type Handler func(c Call, args [][]byte, w *resp.Writer)

// Handlers are the functions of the commands, by full name.
var Handlers = map[string]Handler{
	"cluster|meet":                  clusterMeet,
	"cluster|forget":                clusterForget,
	"cluster|replicate":             clusterReplicate,
	"cluster|failover":              clusterFailover,
	"cluster|count-failure-reports": clusterCountFailureReports,
	"cluster|addslots":              clusterAddSlots,
	"cluster|addslotsrange":         clusterAddSlots,
	"cluster|delslots":              clusterDelSlots,
	"cluster|delslotsrange":         clusterDelSlots,
	"cluster|flushslots":            clusterFlushSlots,
	"cluster|setslot":               clusterSetSlot,
	"cluster|migration":             clusterMigration,
	"cluster|bumpepoch":             clusterBumpEpoch,
	"cluster|set-config-epoch":      clusterSetConfigEpoch,
	"cluster|reset":                 clusterReset,
	"cluster|saveconfig":            clusterSaveConfig,
	"cluster|info":                  clusterInfo,
	"cluster|nodes":                 clusterNodes,
	"cluster|slots":                 clusterSlots,
	"cluster|shards":                clusterShards,
	"cluster|replicas":              clusterReplicas,
	"cluster|slaves":                clusterReplicas,
	"cluster|links":                 clusterLinks,
	"cluster|myid":                  clusterMyID,
	"cluster|keyslot":               clusterKeySlot,
	"cluster|countkeysinslot":       clusterCountKeysInSlot,
	"cluster|getkeysinslot":         clusterGetKeysInSlot,
}
