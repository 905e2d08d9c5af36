package server

import (
	"slices"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/argv"
)

// This file says what a full server must know about a command, and has its replies to a call that it has no room for.

const (
	// errOOM is Redis's reply.
	errOOM = argv.ReplyError("OOM command not allowed when used memory > 'maxmemory'.")
	// errNoRoomToDecide begins with ERR, since libraries that are in use take any other code for a failure of
	// the whole server, and would stop asking it about their known callers.
	errNoRoomToDecide = "ERR " + errOOM
)

// fullError returns the reply for a command: ERR for those with which the libraries decide a call, and Redis's
// for all others. After ERR, libraries that are in use would drop a charge, and not send it again.
func fullError(cmd *operation) error {
	switch cmd.Name {
	case "cl.pthrottle", "cl.mthrottle", "cl.ptake", "cl.pschedule", "cl.acquire", "cl.check", "cl.mcheck", "cl.reserve":
		return errNoRoomToDecide
	}
	return errOOM
}

// lengthens has the commands that add no key, but can make a short key a long one.
var lengthens = []string{"expire", "pexpire", "expireat", "pexpireat", "persist", "getex"}

func mayAdd(row *command.Command) bool {
	return row.Has(command.DenyOOM) || slices.Contains(lengthens, row.FullName())
}

// isScript reports whether a command runs a script that may write.
func (c *operation) isScript() bool { return c.Name == "eval" || c.Name == "evalsha" }

// harmless has the commands without keys that change nothing, but lack the flag ReadOnly.
var harmless = []string{"ping", "echo", "time", "info", "select", "eval_ro", "evalsha_ro"}

// isUndoable reports whether a trial can take back all that a command does, or holds it back, as it does with messages. A script
// judges its commands itself.
func (c *operation) isUndoable() bool {
	isOnKeys := c.keyed != nil || c.decide != nil || c.Has(command.ReadOnly)
	return isOnKeys || c.Has(command.Publishes) || c.isScript() || slices.Contains(harmless, c.Name)
}
