package server

import (
	"crypto/sha1"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/keycmd"
	"github.com/cellserver/cellserver/resp"
)

// This file has the subcommands of DEBUG that tests and drivers use. A client that may use DEBUG can stop the server, so no
// client may unless the configuration allows it.

// Which clients may use DEBUG: the values of Config.EnableDebugCommand.

// A debugCommand is one subcommand of DEBUG. Redis does not list them in COMMAND, INFO or ACL, and so neither do we.
type debugCommand struct {
	name    string
	words   int // with DEBUG and the name; negative: at least that many
	usage   string
	summary string
	run     func(l *loop, c *conn, args [][]byte, w *resp.Writer)
}

var debugCommands = []debugCommand{
	{"advance-clock", 3, "ADVANCE-CLOCK <milliseconds>", "Let time pass at once. It needs test-mode.", debugAdvanceClock},
	{"digest", 2, "DIGEST", "Output a hex signature representing the current DB content.", debugDigest},
	{"digest-value", -2, "DIGEST-VALUE <key> [<key> ...]", "Output a hex signature of the values of all the specified keys.", debugDigestValue},
	{"error", 3, "ERROR <string>", "Return an error with <string> as message.",
		func(_ *loop, _ *conn, args [][]byte, w *resp.Writer) { w.Error(string(args[2])) }},
	{"log", 3, "LOG <message>", "Write <message> to the server log.", debugLog},
	{"object", -3, "OBJECT <key>", "Show how <key> is stored.", debugObject},
	{"quicklist-packed-threshold", 3, "QUICKLIST-PACKED-THRESHOLD <size>", "Accepted: there are no lists.", debugListThreshold},
	{"rejected-calls", 2, "REJECTED-CALLS", "List and forget the error replies to calls on limits. It needs test-mode.", debugRejectedCalls},
	{"set-active-expire", 3, "SET-ACTIVE-EXPIRE <0|1>", "Setting it to 0 ends the sweeping for dead keys, setting it to 1 resumes it.", debugSetActiveExpire},
	{"sleep", 3, "SLEEP <seconds>", "Stop the server for <seconds>. Decimals allowed.", debugSleep},
	{"stop-clock", 2, "STOP-CLOCK", "Let time pass for limits only by ADVANCE-CLOCK. It needs test-mode.", debugStopClock},
}

func runDebug(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	if argv.Is(args[1], "HELP") && len(args) == 2 {
		debugHelp(w)
		return
	}
	for _, d := range debugCommands {
		if argv.Is(args[1], d.name) && (len(args) == d.words || d.words < 0 && len(args) >= -d.words) {
			d.run(l, c, args, w)
			return
		}
	}
	w.Error(resp.UnknownSubcommandOrArity("debug", args[1]))
}

func debugHelp(w *resp.Writer) {
	w.Array(2*len(debugCommands) + 3)
	w.Simple("DEBUG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")
	for _, d := range debugCommands {
		w.Simple(d.usage)
		w.Simple("    " + d.summary)
	}
	w.Simple("HELP")
	w.Simple("    Prints this help.")
}

// debugSleep stops all loops, as Redis stops: clients use it to test their timeouts and expect a server that does not respond.
func debugSleep(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	seconds, err := strconv.ParseFloat(string(args[2]), 64)
	if err != nil || !(seconds > 0 && seconds < math.MaxInt64/clock.NanosPerSecond) {
		seconds = 0 // what Redis makes of a bad number
	}
	l.exclusively(l.server.shards.All(), func() { time.Sleep(time.Duration(seconds * clock.NanosPerSecond)) })
	w.OK()
}

func debugDigest(l *loop, _ *conn, args [][]byte, w *resp.Writer) { l.inSteps(args, w, &digesting{}) }

// digesting is DEBUG DIGEST. It answers with a number, as Redis's 40 hex digits, that is the same wherever the same keys have the
// same values. Keys that change between its steps count as they were when a step came to them; within a transaction there is only
// one step.
type digesting struct {
	walk   // of the database that it has come to
	digest uint64
}

func (t *digesting) step(l *loop, _ [][]byte, _ *resp.Writer, until time.Duration) (done bool) {
	for t.db < engine.Databases {
		if !t.walk.step(l, until, func(key []byte, v engine.Value) { t.digest ^= engine.DigestOfValue(t.db, key, v) }) {
			return false
		}
		t.walk = walk{db: t.db + 1}
	}
	return true
}

func (t *digesting) reply(w *resp.Writer) { w.Simple(fmt.Sprintf("%040x", t.digest)) }

func (t *digesting) gathered() *gathering { return nil }

// peek returns the value of a key of the connection's database. The caller holds all shards.
func (l *loop) peek(c *conn, word []byte) (v engine.Value, live bool) {
	key := l.server.shards.Key(c.db, word)
	return l.server.shards.EngineOf(key).PeekValue(key)
}

func debugDigestValue(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	w.Array(len(args) - 2)
	l.exclusively(l.server.shards.All(), func() {
		for _, word := range args[2:] {
			var digest [sha1.Size]byte // zero for a missing key, as in Redis
			if v, live := l.peek(c, word); live {
				digest = sha1.Sum(v.AppendText(nil))
			}
			w.Simple(fmt.Sprintf("%x", digest))
		}
	})
}

// debugObject reports what Redis does about a key, as far as it applies here: there is no pointer and no access time.
func debugObject(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	l.exclusively(l.server.shards.All(), func() {
		v, live := l.peek(c, args[2])
		if !live {
			w.Error(argv.ErrNoSuchKey.Error())
			return
		}
		w.Simple(fmt.Sprintf("Value at:0x%x refcount:1 encoding:%s serializedlength:%d",
			l.server.shards.Hash(args[2]), keycmd.Encoding(v), serializedBytes(len(v.AppendText(nil)))))
	})
}

// serializedBytes returns how many bytes a string takes in a dump, with its length and uncompressed.
func serializedBytes(length int) int {
	switch {
	case length < 1<<6:
		return 1 + length
	case length < 1<<14:
		return 2 + length
	}
	return 5 + length
}

func debugLog(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	l.server.log.Warning("DEBUG LOG: %s", args[2])
	w.OK()
}

func debugSetActiveExpire(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	on, _ := resp.ParseRedisInt(args[2]) // what is not a number counts as 0, as in Redis
	l.server.sweepingOff.Store(on == 0)
	w.OK()
}

func debugListThreshold(_ *loop, _ *conn, args [][]byte, w *resp.Writer) {
	if !isMemorySize(args[2]) {
		w.Error("ERR argument must be a memory value bigger than 1 and smaller than 4gb")
		return
	}
	w.OK()
}

// isMemorySize reports whether a word is a number of bytes below 4 GiB in Redis's notation: 100, 100b, 1gb.
func isMemorySize(word []byte) bool {
	digits := 0
	for digits < len(word) && '0' <= word[digits] && word[digits] <= '9' {
		digits++
	}
	n, err := strconv.ParseUint(string(word[:digits]), 10, 32)
	if err != nil {
		return false
	}
	for _, unit := range []struct {
		name  string
		bytes uint64
	}{{"", 1}, {"b", 1}, {"k", 1000}, {"kb", 1 << 10}, {"m", 1e6}, {"mb", 1 << 20}, {"g", 1e9}, {"gb", 1 << 30}} {
		if argv.Is(word[digits:], unit.name) {
			return n*unit.bytes < 4<<30
		}
	}
	return false
}
