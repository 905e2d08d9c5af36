package server

import (
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/server/partition"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/server/watchdog"
	"github.com/cellserver/cellserver/internal/shard"
)

// A loop looks after one shard of the keyspace, owns the connections assigned to it, and does all their work in passes:
//
//	deliver messages -> read every ready connection once -> parse -> execute -> write replies -> sweep -> wait
//
// Other goroutines may only post to it, wake it and use its atomics, or look at its connections while they have all shards.
// What belongs to a shard is in its [partition.Partition], since every loop decides on every shard.
type loop struct {
	execution // the commands that it is executing
	roster
	feeding
	leading
	routine
	surroundings

	server  *Server
	index   int
	shard   *partition.Partition // it does the periodic work on this one
	inbox   shard.Inbox[*loop]
	stepped shard.Position // after the last step, for the batch that is being filled
	woken   atomic.Bool
	work    watchdog.Work // under way unless the loop waits for events
	poller  netio.Poller
	ready   []netio.Handle // found by the last wait

	chores      []chore
	batches     []*batch   // free ones
	uncommitted []*batch   // executed in this pass; their replies wait for one write to the AOF
	inputs      bufferPool // for input that has to wait
	outputs     bufferPool
	recent      recentCommands

	loading   bool // the shard does not have its data yet
	stopping  bool
	tally     observe.Tally // what the loop has counted since it last published it
	published stats.Published
}

// A roster holds a loop's connections, by what the loop has to do for them.
type roster struct {
	conns        map[int64]*conn
	connections  atomic.Int64      // assigned to the loop, including those on their way to it
	clientMemory atomic.Int64      // bytes that they use: the sum of their memoryBytes
	turns        connQueue         // wait for their turn: see loop_turns.go
	heavy        connQueue         // and those whose turns are long
	full         connSet           // have so much unsent output that they are not read
	pushed       connQueue         // have unsolicited output that the loop has not yet tried to write
	behind       connSet           // may be past their soft limit of output
	standalone   connSet           // are clients of standalone-port
	waiting      []*conn           // wait for the end of a pause
	awaitEnd     []netio.Transport // of clients that have sent SHUTDOWN: closed when the server has ended
	survey       survey
}

// feeding is a loop's state for MONITOR and for published messages: see pubsub_monitor.go and pubsub_publish.go.
type feeding struct {
	monitored    bool // there are monitors, on any loop
	monitors     connSet
	monitorCount atomic.Int64
	feed         []byte       // the lines for monitors since the last batch
	undelivered  atomic.Int64 // bytes of messages that are on their way to the loop
}

// leading is a loop's state for replicas that follow the server: see repl_feed.go, repl_confirm.go and shutdown_parting.go.
type leading struct {
	replicas connSet     // connected to this loop
	feeds    atomic.Bool // there are any
	fedTo    int64       // up to where they were sent the stream, unless they read too slowly
	fedNs    int64       // when, by the store's clock

	awaits      atomic.Bool // answers from replicas, of any loop
	unconfirmed []*batch    // whose replies wait for replicas, oldest first
	askers      []*replicaWait
	seenAcks    uint64 // the number of answers from replicas when the loop last looked

	parting parting
}

// A parting is the end of a server that has replicas, which are to have all its changes: one of them may take over.
type parting struct {
	begun  bool  // no other clients are left
	offset int64 // of the stream at that time: nothing changes any more
	byNs   int64 // when the loop's patience ends, by the store's clock
}

// surroundings are what the server's state means for all commands of a batch: see lookAround, lookAtDisk and sweep.
type surroundings struct {
	paused   *clientPause
	readOnly bool // a master decides: clients may not change keys
	isAlone  bool // fewer replicas follow than the configuration wants for changes
	stale    bool // the master can't be reached, and clients are not to get old data

	view        *cluster.View // who decides on which key; nil: the server is no node of a cluster
	decidesTill time.Duration // the server's uptime until which the loop need not check its lease again; 0: it has none

	misconfigured error // why changes must be refused now: the reply; nil: they are allowed
	room          room
}

// routine has the times, by the store's clock, when a loop last did its periodic work.
type routine struct {
	quietNs       int64 // a pass that had work
	sweepNs       int64
	tickedNs      int64
	lookedAfterNs int64 // its clients
	nextTimeoutNs int64 // no client times out before this
	evictedNs     int64 // checked whether to evict clients
	readsUntilNs  int64 // a loop that stops takes no input after this

	workedNs      int64       // had work: see loop_rest.go
	waitedUntilNs int64       // when the last wait was to end
	rests         atomic.Bool // waits for longer than a tick: tendShards tends the shard
}

// A chore does a piece of work and reports whether there is more. It may call withOwnShard.
type chore func() (more bool)

// An envelope carries a message to a loop, which delivers it between two batches.
type envelope = shard.Envelope[*loop]

// post sends a message to the loop and wakes the loop if it may be asleep.
//
// No message is overlooked: the loop announces that it is waiting before it checks its inbox for the last time, and post checks
// the loop's state after it has pushed the message.
func (l *loop) post(e *envelope) {
	l.inbox.Push(e)
	l.wake()
}

// wake ends the loop's wait if it may be asleep.
func (l *loop) wake() {
	if !l.shard.IsRunning() && !l.woken.Swap(true) {
		l.poller.Wake()
	}
}

// readClock sets the loop's time to the present, and returns the server's uptime. It comes after the calls that are to be decided: at an
// earlier time than they were sent, their keys would be free again too soon.
func (l *loop) readClock() (uptime time.Duration) {
	uptime = l.server.clock.Uptime()
	l.now = l.server.clock.At(uptime)
	return uptime
}

// drain delivers all messages. In a busyPass, those that use the shard stay in the inbox until later.
func (l *loop) drain() { l.inbox.Drain(l, !l.refusing) }
