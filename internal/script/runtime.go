package script

import (
	"sync/atomic"
	"time"
)

// Host runs the commands of a running script. It may use words and the reply only until it returns or is called again.
type Host interface {
	// Call runs a command and returns its reply in RESP2, or in RESP3 if version is 3. An error begins with '-'; commands that a
	// script may not run, unknown ones and wrong numbers of arguments get Redis's texts for scripts ("-ERR Unknown Redis command
	// called from script"). The reply may be in memory that the next call overwrites.
	Call(words [][]byte, version int) (reply []byte)
	// Log writes a line of redis.log at one of the levels LogDebug to LogWarning.
	Log(level int, message string)
	// Yield lets the host do something else for a moment. It is called now and then while the script computes: after some
	// microseconds at first, and again after each 20 or so. The host must not use the runtime meanwhile, except for Kill, Stop,
	// Committed and the cached scripts. Yield returns how long the script has run.
	Yield() (ran time.Duration)
	// CheckACL tells whether the user of the script may run a command; known is false if there is no such command.
	CheckACL(words [][]byte) (allowed, known bool)
	// Uptime returns the time since the server started, for os.clock. Redis gives its CPU time instead. Only
	// differences within a script mean anything, and those are alike, since a script never waits.
	Uptime() time.Duration
	// Raised says that the script has ended with an error, as opposed to returning one.
	Raised()
}

// The levels of redis.log.
const (
	LogDebug = iota
	LogVerbose
	LogNotice
	LogWarning
)

// The flags of redis.set_repl.
const (
	replAOF     = 1
	replReplica = 2
)

// Options bound what a script may take. Zero stands for the default.
type Options struct {
	MaxStringBytes int   // DefaultMaxStringBytes
	MaxGrowthBytes int64 // DefaultMaxGrowthBytes
	// MaxProcessBytes limits the memory of the whole process, however little of it a script uses: beyond it the script is
	// stopped. By default there is no such limit.
	MaxProcessBytes int64
	// MaxCacheBytes is how much memory loaded scripts may use. Beyond it the least recently used scripts are forgotten.
	MaxCacheBytes int // DefaultMaxCacheBytes
}

// Runtime holds compiled scripts and the Lua state that they run in. Run is for one goroutine at a time, everything else for any.
type Runtime struct {
	cache

	limits         atomic.Pointer[Options] // for the next run
	guard          *guard
	maxStringBytes int
	sandbox        *sandbox

	// Of the present run.
	host        Host
	version     int // of RESP, between script and host
	random      rand48
	json        jsonOptions
	nested      int // coroutines that resumed each other, and protected calls
	protections int // protected calls under way

	// Memory that runs reuse.
	arena arena
	words [][]byte
	bytes []byte
	spare []byte // see buffer
}

// Kill ends the running script soon, with an error, and tells whether there was one. It leaves a committed one alone.
func (r *Runtime) Kill() bool { return r.guard.kill() }

// Stop is Kill for any script, committed or not.
func (r *Runtime) Stop() { r.guard.stopRunning() }

// Commit makes sure that the running script can't be killed from now on, and tells whether that was in time. Its host calls it
// before each command that writes: half of a script's effects would be left.
func (r *Runtime) Commit() bool { return r.guard.commit() }

// IsRunning tells whether a script is running. Any goroutine may ask.
func (r *Runtime) IsRunning() bool { return r.guard.state.Load() != idle }

// Committed tells whether a script is running that can't be killed.
func (r *Runtime) Committed() bool { return r.guard.state.Load() == committed }

// GiveBack collects what large scripts have left and gives the memory back to the system. It takes some 100 ms, but stops no
// other goroutine for long.
func (r *Runtime) GiveBack() { r.guard.giveBack() }

// firstLine is where a failure is that has no place in the script.
const firstLine = "@" + chunkName + ":1"

// keptBytes is the most memory that a buffer keeps for its next use.
const keptBytes = 64 << 10
