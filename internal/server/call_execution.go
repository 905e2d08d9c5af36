package server

import (
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/resp"
)

// A session is the context in which commands run, as far as they can change it themselves. It belongs to a connection or to a
// script; a script chooses its database and protocol for itself alone.
type session struct {
	db      int
	version int            // of RESP
	subs    *subscriptions // nil: none; always nil in a script
	routing

	standalone bool // the client has come to standalone-port, and sees no cluster
	console    bool // the client is the console of this node or of another
	isInExec   bool // the current command was queued in a transaction
}

// routing is what a client of a cluster has said about where its commands belong.
type routing struct {
	asking   bool // ASKING: the next command is for a slot that is on its way here
	readOnly bool // READONLY: a replica may answer reads
}

// An execution is a loop's state for the commands that it is executing now: those of a connection's turn, of EXEC or of a
// script.
//
// A loop may serve other connections in the middle of a command: while it waits for a shard that a long script holds, or while
// its own script computes. Those connections get an execution of their own, and the interrupted one then continues as if
// nothing had happened: see busyPass.
type execution struct {
	now           int64            // the store's clock at the start of the pass, Unix ns; it stands still for a script
	client        *conn            // whose turn it is, or whose script is running; nil: nobody's, as for the calls of a batch
	refusing      bool             // in a busyPass, where no shard may be used
	interrupted   *conn            // in a busyPass: the client of the execution that it has put aside
	isJudgedWhole bool             // the command is of a transaction or a script, for all of which room is judged at once
	hasChanged    bool             // the command, transaction or script has made a change: see call_changes.go
	asked         bool             // ASKING came before the command, or the one that runs the script
	isFirst       bool             // the command is the first of its connection
	looks         *cluster.Request // the command is on a slot that moves, so it depends on the keys that are here; nil: it does not
	holds         []bool           // the shards that the loop holds for the current step; nil: there is no step
	lastHolds     []bool           // of the previous step, whose memory the next one uses

	words     [][]byte      // of the command being parsed
	ownWords  bool          // the current command's words are a copy, which stays valid
	heavyTurn bool          // this turn is a heavy connection's
	spent     time.Duration // in this turn, on commands outside batches
	bookedTo  time.Duration // the server's uptime up to which the step's commands have been timed
	ranSlow   bool          // the last command may have taken long

	// This turn has run a script, or EXEC over several shards. Plain commands and transactions then stay outside the
	// batch, where each would end the turn for the next such step, and cost a write.
	ranStep bool

	request   acl.Request   // of the command, if its user is not allowed everything
	writer    resp.Writer   // of the reply to the call being applied
	answering resp.Writer   // of the reply to a command that is executed at once
	decision  gcra.Decision // of the call being applied
	single    call          // the call being applied, if it is of a step
	script    *scriptRun    // the running one, or else the last one; nil: there was none
}

// A scriptRun is the host of a script that its caller's loop runs while it holds all shards. Each loop has one.
type scriptRun struct {
	loop      *loop
	session   session
	readOnly  bool          // it may not write
	writer    resp.Writer   // of the reply to the last command; its memory is used again
	began     time.Duration // the server's uptime
	yieldAt   time.Duration // when the loop next answers other connections, by the server's uptime
	isBusy    bool          // it has done so
	hasFailed bool          // it has raised an error, or got one from a command

	areGatesOpen bool // for its client, which nothing changes while it runs
}

// A task is a command that a connection executes in steps.
type task struct {
	steps
	command *operation
	words   [][]byte
	mute    bool          // CLIENT REPLY OFF or SKIP: the client wants no reply
	spent   time.Duration // on its steps
	longest time.Duration // the longest step
	bytes   int           // of the gathered output that the connection has counted
	held    int           // and the memory that they take
}

// A replicaWait is the task of WAIT and WAITAOF.
type replicaWait struct {
	conn    *conn
	offset  int64 // of the stream, up to which the replicas must have it
	wanted  int
	untilNs int64 // by the store's clock
	have    int   // how many have it
	lookNs  int64 // when to look again, though no replica has answered
	asked   bool  // the replicas know that somebody waits; each answers every second anyway
	cutOff  bool  // CLIENT UNBLOCK wants an error

	// For WAITAOF:
	onDisk   bool             // what replicas have in memory does not count
	log      *persistence.Log // nil: there is none
	position uint64           // of the log, up to which it must be on disk
	wantsLog bool             // the client waits for that
}

// steps do the work of a command in pieces.
type steps interface {
	// step works until everything is done, in which case it returns true, or until the server's uptime reaches until. It may
	// write a part of the reply. The words are the command's and are valid only during this step; the next step gets its own.
	step(l *loop, words [][]byte, w *resp.Writer, until time.Duration) (done bool)
	// reply writes the rest of the reply when the work is done, except for the gathered output, which follows it.
	reply(w *resp.Writer)
	// gathered returns the output that waits for the work to be done, or nil if there is none.
	gathered() *gathering
}
