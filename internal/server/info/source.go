package info

import (
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/masterlink"
	"github.com/cellserver/cellserver/internal/server/nodelist"
	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/internal/server/problem"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/server/storage"
)

// A Source gives the figures of one server. Its functions return copies, take no shard, and may be
// called from any goroutine. A section calls only those that it needs.
type Source struct {
	Config      func() *config.Config
	Clock       *clock.Clock
	RunID       string
	Stats       *stats.Registry
	MemoryWatch *process.MemoryWatch
	Policies    *policycmd.Service // may be nil
	NodeList    *nodelist.List     // may be nil
	Leader      string             // of the cluster, as host:port; empty if none is known

	Connections func() Connections
	Channels    func() Channels
	Memory      func() Memory
	Persistence func() storage.Status
	Replication func() Replication
	Health      func() Health
}

// Connections counts those of a server.
type Connections struct {
	Open     int // of clients and replicas
	Replicas int // among them
	Bus      int // with other nodes of a cluster
	Migrate  int // idle ones to targets of MIGRATE

	Accepted, Rejected int64
	Protected          int64 // the rejected ones that protected-mode has kept out
}

// Channels counts the names that have subscribers.
type Channels struct{ Plain, Patterns, Shard int }

// Memory says what a server uses its memory for.
type Memory struct {
	UsedBytes      int64 // as maxmemory counts it
	EntryBytes     int64
	ClientBytes    int64
	BacklogBytes   int64
	AOFBufferBytes int

	Scripts, ScriptBytes int // loaded

	Exceeded, Exceeding time.Duration // over maxmemory: in all, and since it last began

	Kept                           Kept
	LastEvicted, LastEvictedBudget problem.Share // what has lost a key, and its part of the memory for keys then
}

// Kept describes the memory that volatile-short never frees. Under other policies, it has only IsFull.
type Kept struct {
	Bytes    int64
	CapBytes int64         // from which only assigned callers get new keys of long limits; 0: there is none
	IsFull   bool          // new keys are refused now
	Largest  problem.Share // of the kept keys; known only near the cap
}

// Replication is a server's place among masters and replicas.
type Replication struct {
	Master        *masterlink.Status // nil: the server is a master
	Replicas      []Replica          // oldest first
	GoodReplicas  int                // online, and heard recently
	FailoverState string

	History                     replication.History
	LeftOut                     bool // the master has data that this server lacks
	BacklogActive               bool
	BacklogBegin, BacklogLength int64

	FullResyncs, PartialResyncs int64
	RefusedResyncs              int64 // partial ones that were not possible

	InputBytes, OutputBytes int64
	InputRate, OutputRate   float64 // bytes per second, recently
}

// A Replica follows the server.
type Replica struct {
	IP    string
	Port  int64
	State string        // as INFO shows it
	Acked int64         // offset up to which it has the stream
	Lag   time.Duration // since it last said so
}
