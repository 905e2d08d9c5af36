package server

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/meter"
)

// A replica is a connection that follows this server, or one that has introduced itself with REPLCONF and may do so soon. Its loop
// owns it; others see what the lock of replicas guards.
type replica struct {
	conn *conn

	// What it has said about itself.
	takesMark   bool // it can read a copy of unknown length, which ends with a mark: capa eof
	takesNewID  bool // it can go on under another id: capa psync2
	wantsCopy   bool // and nothing else: rdb-only
	wantsNoKeys bool // rdb-filter-only

	reclaims       bool // it needs no DEL for dead keys, as a Redis does
	wantsReclaimed bool // but it has a replica that does

	scripts []byte             // the list of its stored scripts, until PSYNC; nil: it has sent none
	claim   *replication.Claim // nil: it has no keys to lose, or does not tell

	follows   bool // it has asked for the stream, or for a copy, and gets nothing else from now on
	neverAcks bool // it came with SYNC
	hasAcked  bool // it has said how far it is, so it has read the whole copy; set under replicas.mu
	streams   bool // it has its copy, and gets the stream
	stalled   bool // its peer has to read before more can be written

	first  []byte        // goes before the stream: a reply, or a piece of the copy
	sent   chan struct{} // receives when first has been written, for the copy's goroutine
	gone   chan struct{} // closed with the connection
	reader *streamReader // its place in the stream; nil: it has none

	heardNs atomic.Int64 // when it last sent anything, or took a part of its copy, by the store's clock

	// Guarded by replicas.mu.
	ip    string // where others reach it, if it has said so
	port  int64
	phase phase
	acked int64 // offset up to which it has the stream
	saved int64 // offset up to which its log has the stream on disk; -1: not even the copy
}

// hearsOfReclaimed reports whether the replica needs a DEL for each dead key that its master reclaims.
func (r *replica) hearsOfReclaimed() bool { return !r.wantsCopy && (!r.reclaims || r.wantsReclaimed) }

// A phase says how far a replica has got.
type phase int

const (
	waitsForCopy phase = iota
	getsCopy
	isOnline
)

// String returns the phase as INFO shows it.
func (p phase) String() string { return [...]string{"wait_bgsave", "send_bulk", "online"}[p] }

// replicas are all connections that follow this server.
type replicas struct {
	mu    sync.Mutex
	list  []*replica    // oldest first
	since time.Duration // the server's uptime when the list last became empty

	isOn atomic.Bool // the stream has every change of the keys; only play changes this

	guard    rollbackGuard
	holdouts holdouts

	asked atomic.Bool   // somebody waits to hear how far the replicas are
	acks  atomic.Uint64 // answers to that

	copies    atomic.Int64 // begun
	resumed   atomic.Int64 // replicas that went on without a copy
	refused   atomic.Int64 // replicas that wanted to, and could not
	sentBytes meter.Counter
}

// add adds a replica that has just asked for the stream or for a copy.
func (r *replicas) add(one *replica) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, one)
}

// remove removes a replica whose connection has ended.
func (r *replicas) remove(one *replica, uptime time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = slices.DeleteFunc(r.list, func(other *replica) bool { return other == one })
	if len(r.list) == 0 {
		r.since = uptime
	}
}

// waitFrom says that there can be replicas only from now on.
func (r *replicas) waitFrom(uptime time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.since = uptime
}

// advance says that a replica has reached a phase.
func (r *replicas) advance(one *replica, to phase) {
	r.mu.Lock()
	defer r.mu.Unlock()
	one.phase = to
}

// A standing is what INFO and others see of a replica.
type standing struct {
	conn    *conn
	ip      string
	port    int64
	phase   phase
	acked   int64
	lag     time.Duration // since it last said how far it is
	silence time.Duration // since it last said or took anything
}

// standings returns those of all replicas.
func (r *replicas) standings(nowNanos int64) (all []standing) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, one := range r.list {
		s := standing{conn: one.conn, ip: one.ip, port: one.port, phase: one.phase, acked: one.acked}
		s.silence = time.Duration(max(0, nowNanos-one.heardNs.Load()))
		if s.phase == isOnline {
			s.lag = s.silence
		}
		all = append(all, s)
	}
	return all
}

// good returns how many replicas are online and were heard recently.
func (r *replicas) good(nowNanos int64, maxLag time.Duration) (n int) {
	for _, s := range r.standings(nowNanos) {
		if s.phase == isOnline && s.lag <= maxLag {
			n++
		}
	}
	return n
}

// online returns how many replicas have been sent their copy.
func (r *replicas) online() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, one := range r.list {
		if one.phase == isOnline {
			n++
		}
	}
	return n
}

// reached returns how many replicas have said that they have the stream up to an offset: in memory, or in a log on disk.
func (r *replicas) reached(offset int64, onDisk bool) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, one := range r.list {
		has := one.acked
		if onDisk {
			has = one.saved
		}
		if one.phase == isOnline && one.hasAcked && has >= offset {
			n++
		}
	}
	return n
}

// replTimeout returns how long either end of a link may be silent.
func (s *Server) replTimeout() time.Duration {
	return time.Duration(s.config().ReplTimeoutSeconds) * time.Second
}

// replicaPatience returns for how long a replica may be silent before it no longer counts.
func (s *Server) replicaPatience() time.Duration {
	if c := s.config(); c.MinReplicasMaxLagSeconds > 0 {
		return time.Duration(c.MinReplicasMaxLagSeconds) * time.Second
	}
	return s.replTimeout()
}

// lacksReplicas reports whether changes must be refused, because fewer replicas follow closely than the configuration wants.
// The loops ask before each batch, so this also keeps the rollback guard up to date.
func (s *Server) lacksReplicas(nowNanos int64) bool {
	c := s.config()
	wanted := c.SyncReplicas
	if c.MinReplicasMaxLagSeconds > 0 {
		wanted = max(wanted, c.MinReplicasToWrite)
	}
	lacks := wanted > 0 && !s.isReplica() && s.replicas.good(nowNanos, s.replicaPatience()) < wanted
	if c.SyncReplicas == 0 && s.replicas.guard.isTripped() {
		s.replicas.guard.acceptLoss(s.stream.Origin())
	}
	s.replicas.guard.update(s.guardsReplicas(), !lacks)
	return lacks || s.isBehindReplica()
}

// count returns how many replicas there are, and for how long there have been none.
func (r *replicas) count(uptime time.Duration) (n int, without time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.list) > 0 {
		return len(r.list), 0
	}
	return 0, uptime - r.since
}

// follows reports whether the connection follows this server.
func (c *conn) follows() bool { return c.replica != nil && c.replica.follows }

// behind returns how many bytes of the stream the connection has not been sent.
func (c *conn) behind() int {
	if c.replica == nil || c.replica.reader == nil {
		return 0
	}
	return int(c.replica.reader.Behind())
}
