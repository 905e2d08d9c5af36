package server

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/meter"
	"github.com/cellserver/cellserver/server/internal/argv"
)

// following is the server's part as a replica.
type following struct {
	// link leads to the master; nil: the server is a master itself. Only a step over all shards changes it, so within such a step it
	// stays what it is.
	link    atomic.Pointer[masterLink]
	ctx     context.Context // of all links: ends with the loops
	end     context.CancelFunc
	skewNs  atomic.Int64 // how far the store's clock was ahead of the master's when the master last told its own
	hasSkew atomic.Bool  // the master tells its clock
	leftOut guarded[leftOut]
	// completeAt is the offset from which on the keys that a master has sent are those of one moment. The link is not up before.
	completeAt atomic.Int64
	// keysDropped is set from when the keys make room for a full resync until one succeeds, with
	// whichever master, or the server is promoted.
	keysDropped atomic.Bool
	// needsResync says that the stream has referred to keys that only a full resync can bring.
	needsResync atomic.Bool

	receivedBytes meter.Counter // from masters
}

// A failover is a FAILOVER that is under way: the server waits for a replica, or already follows it and asks it to take over.
type failover struct {
	host  string // of the replica that is to be the master; "": any
	port  int
	until time.Duration // how long to wait for it, by the server's uptime; 0: for ever
	force bool          // hand over after that time anyway
}

// String describes the replica in the log.
func (f *failover) String() string {
	if f.host == "" {
		return "any replica"
	}
	return net.JoinHostPort(f.host, strconv.Itoa(f.port))
}

// A masterLink leads to one master, from one REPLICAOF to the next. It lasts longer than any connection.
type masterLink struct {
	host string
	port int
	ctx  context.Context // ends with the link
	end  context.CancelFunc

	wantsReclaimed atomic.Bool // the master knows that it has to tell of reclaimed keys

	failover *failover // by which the other is to become a master first; nil: it is one

	state       atomic.Int32 // linkWaits to linkUp
	heardNs     atomic.Int64 // the server's uptime when the master last sent something
	downSinceNs atomic.Int64 // the uptime when the link was lost; negative: it has never been up, or the keys were dropped since

	lacksCopy atomic.Bool // the server's keys are those of another history, of which this master knows nothing

	copied, copySize atomic.Int64 // bytes of the copy of the master's keys that is coming; its size is -1 if unknown

	nextResync time.Duration // the uptime from which needsResync may end a connection; only for follow's goroutine
}

// The states of a link, in the order in which it goes through them.
const (
	linkWaits    int32 = iota // for the next attempt
	linkConnects              // to the master
	linkAsks                  // for the stream
	linkCopies                // the master's keys
	linkUp                    // the stream is coming
)

// linkStates are the states' names in ROLE.
var linkStates = [...]string{linkWaits: "connect", linkConnects: "connecting", linkAsks: "handshake", linkCopies: "sync", linkUp: "connected"}

func newFollowing() following {
	ctx, cancel := context.WithCancel(context.Background())
	return following{ctx: ctx, end: cancel}
}

func newMasterLink(server context.Context, host string, port int) *masterLink {
	ctx, cancel := context.WithCancel(server)
	k := &masterLink{host: host, port: port, ctx: ctx, end: cancel}
	k.downSinceNs.Store(-1)
	return k
}

// isUp reports whether the master's stream is coming.
func (k *masterLink) isUp() bool { return k.state.Load() == linkUp }

// ended reports whether the server no longer follows this master.
func (k *masterLink) ended() bool { return k.ctx.Err() != nil }

// isReplica reports whether the server follows a master.
func (s *Server) isReplica() bool { return s.master.link.Load() != nil }

const errReadOnly = argv.ReplyError("READONLY You can't write against a read only replica.")

// refusesWrites reports whether only the master may change keys.
func (s *Server) refusesWrites() bool { return s.isReplica() && s.config().ReplicaReadOnly }

// keepsDead reports whether the shards keep dead keys for now. While the server waits for a replica, the stream must come to rest, and it
// may tell of the keys that the shards forget.
func (s *Server) keepsDead() bool { return s.sweepingOff.Load() || s.failover.Load() != nil }

// leftOut counts what a master has sent and a limiter has no use for, until the log has told.
type leftOut struct {
	count   int
	example string
	toldAt  time.Duration // the server's uptime
}
