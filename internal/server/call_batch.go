package server

import (
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/resp"
)

const (
	// batchCalls is how many calls are parsed before any is executed. Enough for the keys' memory accesses to overlap
	// and for every ready connection at pipeline depth 1; few enough for the calls to stay in the processor's cache.
	batchCalls = 128
	// inputBytes is the size of a batch's input buffer, which its calls point into.
	inputBytes = 128 << 10
	// readBytes is the most that is read from a connection in one pass, so that one that never stops sending still takes turns.
	readBytes = 64 << 10
	// leastReadBytes is the smallest room worth a read; a batch with less than that left is full. Redis reads this much at a
	// time.
	leastReadBytes = 16 << 10
	// keptBatchWords is how many words of commands a batch keeps memory for.
	keptBatchWords = 16 << 10
	// keptReplyBytes is the size of the largest reply buffer that a call keeps for the next batch.
	keptReplyBytes = 1 << 10
)

// A call is one command on keys, from the time it is parsed until its reply is in the connection's output.
type call struct {
	conn    *conn
	command *operation       // nil if the command is refused, with err as the reply
	key     engine.Key       // the first key
	args    [][]byte         // all words; nil for a usual CL.MTHROTTLE; not kept if the command has a decide function
	several []engine.Request // of CL.MTHROTTLE and CL.MPROBE; otherwise nil
	check   *policycmd.Check // of CL.CHECK and its kin in a batch; otherwise nil
	shard   int              // of the first key
	mute    bool             // CLIENT REPLY OFF or SKIP: the client wants no reply

	beginsStep bool // of a transaction, or by having keys in several shards; false again when the call is executed

	limit    gcra.Limit // if the command has decide
	quantity int64
	err      error // what was wrong with the arguments: the reply

	// A staged reply is these bytes, and then what is unwritten.
	reply     []byte
	unwritten unwritten
	decision  gcra.Decision
}

// unwritten is the part of a staged reply that is not text yet.
type unwritten uint8

const (
	nothingUnwritten unwritten = iota
	unwrittenDecision
	unwrittenCheck
)

// An entry is what a batch records about a connection that has its turn: the input that is left for later.
type entry struct {
	conn    *conn
	rest    []byte
	pending bool // commands are left that had to wait for the batch
}

// A batch is the unit of a loop's work: the commands of many connections are parsed together, then executed, then answered.
// Until then its connections are left alone.
type batch struct {
	calls       []call
	entries     []entry
	input       []byte
	used        int // input[:used] is in use
	words       [][]byte
	byShard     [][]*call        // while they are executed
	shards      []int            // that have calls
	staged      bool             // replies are collected in the calls
	furtherKeys int              // beyond the first, over all calls
	requests    []engine.Request // of the calls that have several limits
	checks      policycmd.Batch  // of the calls on policies
	ownWords    bool             // a call has words that are not in input, and may be large
	spent       time.Duration    // on executing the calls
	view        *cluster.View    // by which the gate has judged the calls
	looks       bool             // some are on slots that move: see judgeAgain
	asking      map[*call]bool   // those that came after ASKING
	position    shard.Position   // the log must be safe up to here before the replies leave, and perhaps replicas must have the stream
	isFollowed  bool             // by another in the same pass, with which it may share a write to the AOF
	hasDecided  bool             // it has had calls, a script, a transaction or any write
	changes     []changeReply    // to changes, also by transactions and scripts: see call_changes.go
	parkedNs    int64            // when the batch began to wait for replicas

	preload      keyspace.Preload
	tie          tie
	transactions []shortTransaction
	scripts      []batchedScript

	shortLimits [1 + usualLimits]resp.ShortLimit // the last one of a single limit, and at each place of CL.MTHROTTLE
	calendars   calendar.Recent                  // of the short calls
}

func newBatch(shards int) *batch {
	b := &batch{
		calls:   make([]call, 0, batchCalls),
		input:   make([]byte, inputBytes),
		byShard: make([][]*call, shards),
	}
	for i := range b.shortLimits {
		b.shortLimits[i].TakesPeriodName = true
	}
	return b
}

// full reports whether the batch should be executed before more is read.
func (b *batch) full() bool {
	return len(b.calls) == cap(b.calls) || len(b.scripts) >= batchCalls || len(b.input)-b.used < leastReadBytes
}

// add returns a call for loop.add and its callers to fill in. It still has the fields of its previous use; those that its kind
// of command does not use are meaningless. Clearing them all first took as long as parsing an argument.
func (b *batch) add() *call {
	b.calls = b.calls[:len(b.calls)+1]
	return &b.calls[len(b.calls)-1]
}

// freshReply returns an empty buffer for a reply that can't go straight to the connection's output. It is the buffer of the
// call's previous use, unless that grew too large.
func (c *call) freshReply() []byte {
	if cap(c.reply) > keptReplyBytes {
		return nil
	}
	return c.reply[:0]
}

// keep copies the words of a command into the batch; the parser's slice is valid for one command only.
func (b *batch) keep(args [][]byte) [][]byte {
	first := len(b.words)
	b.words = append(b.words, args...)
	return b.words[first:len(b.words):len(b.words)]
}

// reset empties the batch for its next use.
func (b *batch) reset() {
	if cap(b.words) > keptBatchWords {
		b.words = nil
	}
	if b.ownWords {
		clear(b.calls)
	}
	clear(b.words)
	clear(b.entries)
	b.forgetRequests()
	b.tie.reset()
	b.calls, b.entries, b.words = b.calls[:0], b.entries[:0], b.words[:0]
	b.used, b.furtherKeys, b.spent, b.position = 0, 0, 0, shard.Position{}
	b.staged, b.looks, b.asking = false, false, nil
	b.ownWords, b.isFollowed = false, false
	b.hasDecided, b.changes = false, nil
	clear(b.scripts)
	b.transactions, b.scripts = b.transactions[:0], b.scripts[:0]
}

// replicatesAtOnce reports whether some changes of the batch belong together, so that a replica must
// not show one without the others.
func (b *batch) replicatesAtOnce() bool { return b.furtherKeys > 0 || len(b.transactions) > 0 }

// callsAtOnce returns how many calls are announced together: as many as fit into a Preload with their keys. The batch must not
// be empty.
func (b *batch) callsAtOnce() int {
	return max(1, keyspace.PreloadKeys*len(b.calls)/(len(b.calls)+b.furtherKeys))
}

// sortByShard fills byShard, and returns the shards that have calls, both without the tied ones. With
// several shards, the calls are executed out of order, so their replies are staged.
func (b *batch) sortByShard() (shards []int) {
	b.staged = b.staged || len(b.byShard) > 1
	for i := range b.calls {
		if c := &b.calls[i]; b.tie.has(c.shard) {
			b.tie.calls = append(b.tie.calls, c)
		} else {
			b.byShard[c.shard] = append(b.byShard[c.shard], c)
		}
	}
	b.shards = b.shards[:0]
	for i, calls := range b.byShard {
		if len(calls) > 0 {
			b.shards = append(b.shards, i)
		}
	}
	return b.shards
}
