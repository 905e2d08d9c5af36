package server

import (
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/sockmem"
	"github.com/cellserver/cellserver/resp"
)

// The states that CLIENT REPLY sets for a connection.
const (
	replyOn = iota
	replyOff
	replySkipNext // the command after this one gets no reply
	replySkipThis
)

// A conn is one client's connection. It belongs to its loop, which executes all its calls. But a loop that holds all
// shards may read any connection and kill it.
type conn struct {
	session
	profile
	input
	output
	schedule

	transport netio.Transport
	socket    *sockmem.Socket // below transport; nil: none that counts
	notice    notice          // from the goroutines that serve the transport
	loop      *loop
	life      life
	awaits    netio.Interest

	user           *acl.User
	authenticated  bool          // or does not need to be
	multi          *transaction  // since MULTI; nil: none
	watched        []watchedKeys // by shard; nil: none
	monitoring     bool          // receives MONITOR's feed
	replica        *replica      // nil: it is none
	isNode         bool          // another node's, which has said CLUSTER BUS
	inReserve      bool          // accepted beyond maxclients: see busReserve
	origin         origin
	errorSource    errorSource // from a command's handler, for noteError
	tracking       tracking
	surveyIndex    int // in loop.survey
	memoryBytes    int // used by the connection: see charge
	transportBytes int // of those, by its transport
}

// idleConnBytes is how much memory a connection uses that has sent nothing: the conn, its transport, its places in the loop's
// lists.
const idleConnBytes = 2 << 10

// charge adds to the memory that the connection uses; more may be negative. Buffers that it has only for its turn belong to the
// loop and do not count. A closed connection uses no memory.
func (c *conn) charge(more int) {
	if c.life != closed {
		c.memoryBytes += more
		c.loop.clientMemory.Add(int64(more))
	}
}

// chargeTransport updates the charge for the memory that the transport holds, which reads and writes change.
func (c *conn) chargeTransport() {
	if bytes := netio.MemoryBytes(c.transport); bytes != c.transportBytes {
		c.charge(bytes - c.transportBytes)
		c.transportBytes = bytes
	}
}

// soonUsedBytes is how much memory a connection may release without a call of process.MemoryWatch.LetGo: it will probably need as much
// again soon.
const soonUsedBytes = 1 << 20

// letGo lets the system have memory back that the connection has released, if it is much.
func (c *conn) letGo(bytes int) {
	if bytes > soonUsedBytes {
		c.loop.server.memory.LetGo(bytes)
	}
}

// allBytes returns how much memory the connection uses now, including the buffer for its turn.
func (c *conn) allBytes() int { return c.memoryBytes + cap(c.out) }

// setText changes a text that the client has set for its connection, such as its name.
func (c *conn) setText(field *string, text string) {
	c.charge(len(text) - len(*field))
	*field = text
}

// A life says how close a connection is to its end. It never goes back.
type life int

const (
	alive  life = iota
	ending      // closes once its output is written; no further command runs
	killed      // perhaps by another loop: its own loop will close it, but may not know yet
	closed
)

// end closes the connection once its output is written.
func (c *conn) end() { c.life = max(c.life, ending) }

// A profile is what CLIENT LIST shows about a connection. Only noEvict and noTouch change how it is served.
type profile struct {
	id              int64
	name            string
	libName, libVer string
	noEvict         bool
	noTouch         bool
	peer, local     string // see addresses
	fd              int
	created         time.Duration // since the server's start
	lastUseNs       int64         // the store's clock
	last            *operation
}

// input is what a connection has sent and the loop has not executed yet.
type input struct {
	parser   resp.Parser
	held     *heldCommand
	in       []byte // input that could not be processed when it arrived; starts at a command's first byte
	buffer   []byte // the memory that in is a part of
	pending  bool   // in or held has commands to execute; nothing is read before they are done
	readable bool   // became readable while it could not be read
	discards bool   // further input is read and dropped: see dismiss
}

// output is what waits to be sent to a connection.
type output struct {
	out           []byte // since the last flush
	unsent        unsent // earlier output that could not be written yet
	full          bool   // so much output waits for the peer that nothing is read from it; in loop.full
	pushed        bool   // in loop.pushed
	behindSinceNs int64  // when the unsent output passed the soft limit (the store's clock); 0: it has not
	reply         int    // what CLIENT REPLY has set
	answersAnyway bool   // the reply to the current command is one that CLIENT REPLY doesn't silence
}

// A schedule says when a connection gets its turn: see loop_turns.go.
type schedule struct {
	batch     *batch // holds an entry of this connection
	task      *task  // the task that it is working on; nil: none
	queued    bool   // waits for a turn: in loop.turns or loop.heavy
	roused    bool   // the transport has reported something since the last turn
	heavy     bool   // its turns are long
	waiting   bool   // the next command waits for a pause to end, or for the server to; nothing is read meanwhile
	awaitsEnd bool   // it has sent SHUTDOWN
}

// beginCommand and endCommand enclose every command and keep track of CLIENT REPLY SKIP. endCommand reports whether the command
// gets no reply; CLIENT REPLY ON, which may come in between, gets one.
func (c *conn) beginCommand() {
	if c.reply == replySkipNext {
		c.reply = replySkipThis
	}
}

func (c *conn) endCommand() (mute bool) {
	mute = (c.reply == replyOff || c.reply == replySkipThis) && !c.answersAnyway
	c.answersAnyway = false
	if c.reply == replySkipThis {
		c.reply = replyOn
	}
	return mute
}

// updateInterest tells the transport which events the connection now needs, if that has changed.
func (c *conn) updateInterest() {
	what := netio.ForNothing
	if c.stalled() || c.replica != nil && c.replica.stalled {
		what |= netio.ForRoom
	}
	if !c.full && !c.waiting && c.life == alive || c.discards {
		what |= netio.ForInput
	}
	if what != c.awaits {
		c.awaits = what
		c.transport.Await(what)
	}
}

// heldCommand is a command, or a protocol error, that waits for the connection's earlier calls.
type heldCommand struct {
	words [][]byte
	bytes int // of memory
	err   error
}

// A transaction holds the commands that a connection has queued since MULTI.
type transaction struct {
	commands []queuedCommand
	bytes    int  // of memory
	refused  bool // a command could not be queued: EXEC will discard all of them
	asked    bool // ASKING came before MULTI, and holds for the whole transaction

	isRedirected bool // a command was refused with MOVED or ASK
}

type queuedCommand struct {
	command *operation
	words   [][]byte
}

// watchedKeys are the keys of one shard that a connection watches, and their state when it started watching them.
type watchedKeys struct {
	list  []watchedKey
	known map[*engine.Watch]struct{}
	bytes int // of memory
}

type watchedKey struct {
	watch *engine.Watch
	seen  engine.Glimpse
}

// stalled reports whether output waits for the peer to read.
func (c *conn) stalled() bool { return len(c.unsent.buffers) > 0 }

// unsentBytes is the length of the output that is not written yet, including that of the current turn and, for a replica, its part of
// the stream.
func (c *conn) unsentBytes() int { return c.unsent.bytes + len(c.out) + c.behind() }

// holdUnsent records that the unsent output takes more bytes of memory.
func (c *conn) holdUnsent(more int) {
	c.unsent.held += more
	c.unsent.most = max(c.unsent.most, c.unsent.held)
	c.charge(more)
	c.loop.server.unsentMemory.Add(int64(more))
}

// A notice tells a loop that one of its connections is ready, if that connection is served by goroutines.
type notice struct {
	envelope
	onItsWay atomic.Bool // the goroutine that sets it owns the envelope until the loop receives it
}

// Announce tells the connection's loop that the connection is ready. It sends only one notice until the loop has looked.
func (c *conn) Announce() {
	n := &c.notice
	if n.onItsWay.Swap(true) {
		return
	}
	if n.Deliver == nil {
		n.Deliver = func(l *loop) {
			n.onItsWay.Store(false)
			l.rouse(c)
		}
	}
	c.loop.post(&n.envelope)
}
