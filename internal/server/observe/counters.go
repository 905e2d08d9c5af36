package observe

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/server/problem"
)

// Activity counts routine work.
type Activity struct {
	Reads, Writes           uint64 // of connections: system calls
	InputBytes, OutputBytes uint64
	Borrowed, Sent          uint64 // calls on another loop's shard: the server does all of them itself, and sends none
}

func (a *Activity) add(other *Activity) {
	a.Reads += other.Reads
	a.Writes += other.Writes
	a.InputBytes += other.InputBytes
	a.OutputBytes += other.OutputBytes
	a.Borrowed += other.Borrowed
	a.Sent += other.Sent
}

// Counters count what a loop's connections did.
type Counters struct {
	Activity
	Commands           uint64 // calls of all commands
	ErrorReplies       uint64
	OutOfMemoryReplies uint64 // among those
	QueryLimitCloses   uint64 // connections closed because they sent too much,
	OutputLimitCloses  uint64 // because they read too little,
	EvictedClients     uint64 // and because all together took too much memory
	ByCommand          []CommandCounters
	Errors             map[string]uint64 // by first word
}

// CommandCounters count the uses of one command.
type CommandCounters struct {
	Calls    uint64
	Rejected uint64 // refused before they began: wrong arity and the like
	Failed   uint64 // began, and were answered with an error
	Nanos    int64  // total time of the calls
}

// NewCounters returns counters for that many commands, which are identified by their numbers.
func NewCounters(commands int) Counters {
	return Counters{ByCommand: make([]CommandCounters, commands), Errors: make(map[string]uint64)}
}

// Add adds the counters of another loop.
func (c *Counters) Add(other *Counters) {
	c.Activity.add(&other.Activity)
	c.Commands += other.Commands
	c.ErrorReplies += other.ErrorReplies
	c.OutOfMemoryReplies += other.OutOfMemoryReplies
	c.QueryLimitCloses += other.QueryLimitCloses
	c.OutputLimitCloses += other.OutputLimitCloses
	c.EvictedClients += other.EvictedClients
	for i := range other.ByCommand {
		sum, more := &c.ByCommand[i], &other.ByCommand[i]
		sum.Calls += more.Calls
		sum.Rejected += more.Rejected
		sum.Failed += more.Failed
		sum.Nanos += more.Nanos
	}
	for kind, n := range other.Errors {
		c.Errors[kind] += n
	}
}

// NoCommand takes the place of a command's number when there was no command.
const NoCommand = -1

// maxErrorKinds is how many first words of errors are counted separately, as in later Redis versions: a script that makes up
// error codes must not fill the memory. Further ones count only in the total.
const maxErrorKinds = 128

// Fail counts an error reply, which starts with its '-'. The command is the one that failed, or [NoCommand] if none was begun.
func (c *Counters) Fail(command int, reply []byte) {
	c.ErrorReplies++
	if problem.IsOutOfMemory(reply[1:]) {
		c.OutOfMemoryReplies++
	}
	if command != NoCommand {
		c.ByCommand[command].Failed++
	}
	end := slices.IndexFunc(reply, func(b byte) bool { return b == ' ' || b == '\r' })
	hasCode := end > 0 && reply[end] == ' ' // as in Redis, a single word is a message and not a code
	kind := "ERR"
	switch { // the usual codes need no copy
	case !hasCode, string(reply[1:end]) == "ERR":
	case string(reply[1:end]) == "Cell":
		kind = "Cell"
	default:
		kind = string(reply[1:end])
	}
	if len(c.Errors) < maxErrorKinds || c.Errors[kind] > 0 {
		c.Errors[kind]++
	}
}

// Reject counts a command that was refused before it began.
func (c *Counters) Reject(command int) { c.ByCommand[command].Rejected++ }

// A Tally is what a loop has counted since it last published its counters, in memory that no other goroutine touches. It holds
// the frequent events; [Record.Settle] moves them to the loop's record.
type Tally struct {
	Activity
	runs [tallyRuns]run
	used int
}

// tallyRuns is enough for a batch in which every call is of a different command than the one before.
const tallyRuns = 128

// A run is several calls of one command, timed together.
type run struct {
	command, calls int32
	isTimed        bool
	nanos          int64
}

// Full reports whether the Tally must be settled before further calls are counted.
func (t *Tally) Full() bool { return t.used == len(t.runs) }

// Count counts calls of a command and their total time. If timed is set, they are also added to the command's histogram.
func (t *Tally) Count(command, calls int, spent time.Duration, timed bool) {
	t.runs[t.used] = run{int32(command), int32(calls), timed, int64(spent)}
	t.used++
}
