package server

import (
	"crypto/tls"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/script"
	"github.com/cellserver/cellserver/internal/server/badclients"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/durability"
	"github.com/cellserver/cellserver/internal/server/health"
	"github.com/cellserver/cellserver/internal/server/keycmd"
	"github.com/cellserver/cellserver/internal/server/linger"
	"github.com/cellserver/cellserver/internal/server/listen"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/masterlink"
	"github.com/cellserver/cellserver/internal/server/maxmemory"
	"github.com/cellserver/cellserver/internal/server/migrate"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/internal/server/partition"
	"github.com/cellserver/cellserver/internal/server/passwords"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/refusallog"
	"github.com/cellserver/cellserver/internal/server/sockmem"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/server/storage"
	"github.com/cellserver/cellserver/internal/server/testerrors"
	"github.com/cellserver/cellserver/internal/shard"
)

// Config is the configuration that a server starts with and that CONFIG SET changes.
type Config = config.Config

// ErrServerClosed is what Serve returns after Shutdown.
var ErrServerClosed = errors.New("server: closed")

// A Server is a set of event loops over one keyspace. New makes one that listens; Serve runs it.
type Server struct {
	entrance
	lifetime
	replicating

	statusCell statusCell // the role, and how far a shutdown is: see server_driver.go

	settings atomic.Pointer[Config] // read by config
	setting  sync.Mutex             // held to change settings
	log      *logging.Logger
	machine  machine
	clock    clock.Clock
	acl      *acl.Store
	commands *operations
	short    shortCommands
	scripts  *script.Runtime
	policies *policycmd.Service

	passwords *passwords.Dir // nil without password-dir
	stoppedNs atomic.Int64   // the time of limits since DEBUG STOP-CLOCK, or 0; set only with all shards

	store       *storage.Store
	keys        keycmd.Env
	loops       []*loop
	shards      *shard.Set             // one for each loop
	partitions  []*partition.Partition // the same shards, with the server's state for each
	busy        busyPeriod
	sweepingOff atomic.Bool // by DEBUG SET-ACTIVE-EXPIRE

	pubsub       *pubsub
	events       notify.Notifier
	refusalLog   *refusallog.Log
	monitors     atomic.Int64                // connections that monitor
	unsentMemory atomic.Int64                // bytes of output that clients have not read: see conn_unsent.go
	pause        atomic.Pointer[clientPause] // what CLIENT PAUSE has set; nil: nothing

	bounds atomic.Pointer[process.MemoryBounds] // see mem_limit.go

	stats     stats.Registry
	memory    process.MemoryWatch
	maxmemory maxmemory.Governor

	durability    durability.Watch
	progress      progress
	health        health.Watch
	rejectedCalls testerrors.Replies // only with test-mode
}

// An entrance is where clients connect.
type entrance struct {
	listeners    *listen.Listeners
	tls          atomic.Pointer[tls.Config] // for new connections to tls-port
	renewal      peer.Renewal               // of the files that tls was made of
	handshakes   netio.Handshakes           // of its clients
	sockets      *sockmem.Set
	acceptor     *netio.Acceptor
	standalone   standalonePort
	resting      listen.RestLog
	refusals     badclients.Watch
	acceptFailed error // read when the loops have ended
	nextID       atomic.Int64
	clientIDs    clientIDs
	accepted     atomic.Int64
	rejected     atomic.Int64
	strangers    atomic.Int64 // the rejected ones that protected-mode keeps out
}

// replicating is the server's part among masters and replicas.
type replicating struct {
	runID    string               // 40 hex digits, as shown by INFO
	stream   *replication.Stream  // of changes, for replicas
	replicas replicas             // who follow the server
	follower *masterlink.Follower // follows the master, if there is one
	migrator *migrate.Migrator
	clustering
}

// A lifetime has what the server needs in order to end.
type lifetime struct {
	endRequested chan struct{}  // closed by SHUTDOWN
	stopped      chan struct{}  // closed when the loops have ended
	keepers      sync.WaitGroup // the goroutines that use standBy
	lingering    *linger.Group  // closes the last connections
	cutting      sync.Mutex     // orders closePollers and the timers that wake a loop
	stopTimes    stopTimes
	bustle       bustle
	ended        chan struct{} // closed when Serve returns
}

// tell runs a function on every loop.
func (s *Server) tell(deliver func(l *loop)) {
	for _, l := range s.loops {
		l.post(&envelope{Deliver: deliver})
	}
}

// tellOnShard runs a function on every loop, together with its shard.
func (s *Server) tellOnShard(deliver func(l *loop)) {
	for _, l := range s.loops {
		l.post(&envelope{OnShard: true, Deliver: func(l *loop) { l.withOwnShard(func() { deliver(l) }) }})
	}
}

// onShard runs a function between two passes of a shard's loop, with the loop's time, and waits for
// that. It returns ErrServerClosed if the loops end before.
func (s *Server) onShard(index int, do func(of *shard.Shard, now int64)) error {
	done := make(chan struct{})
	s.loops[index].post(&envelope{OnShard: true, Deliver: func(l *loop) {
		l.withOwnShard(func() { do(l.shard.Shard, l.now) })
		close(done)
	}})
	select {
	case <-done:
		return nil
	case <-s.stopped:
		return ErrServerClosed
	}
}

// onEachShard runs a function on every loop with its shard, and returns when all have run it, or ErrServerClosed if the loops
// end first.
func (s *Server) onEachShard(deliver func(l *loop)) error {
	delivered := make(chan struct{}, len(s.loops))
	s.tellOnShard(func(l *loop) {
		deliver(l)
		delivered <- struct{}{}
	})
	for range s.loops {
		select {
		case <-delivered:
		case <-s.stopped:
			return ErrServerClosed
		}
	}
	return nil
}

// clients returns the number of connections.
func (s *Server) clients() int {
	total := int64(0)
	for _, l := range s.loops {
		total += l.connections.Load()
	}
	return int(total)
}

// clientMemory returns how many bytes of memory all connections use.
func (s *Server) clientMemory() (bytes int64) {
	for _, l := range s.loops {
		bytes += l.clientMemory.Load()
	}
	return bytes
}

// A clientPause is a pause that CLIENT PAUSE has set.
type clientPause struct {
	endNs int64 // the store's clock
	all   bool  // all commands wait, not only those that write
}

// config returns the current configuration. It is never modified: CONFIG SET replaces it with another.
func (s *Server) config() *Config { return s.settings.Load() }
