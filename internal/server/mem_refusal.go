package server

import (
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
	if cmd.Has(command.LibraryDecision) {
		return errNoRoomToDecide
	}
	return errOOM
}

// isScript reports whether a command runs a script that may write.
func (c *operation) isScript() bool { return c.runsScript() && !c.Has(command.ReadOnly) }

// isUndoable reports whether all that a command does can be undone, or is held back, as messages are. A script
// judges its commands itself.
func (c *operation) isUndoable() bool {
	isOnKeys := c.keyed != nil || c.decide != nil || c.Has(command.ReadOnly)
	return isOnKeys || c.Has(command.Publishes|command.Harmless) || c.isScript()
}
