package server

import "github.com/cellserver/cellserver/internal/server/argv"

// This file has the replies to a call that the server has no room for.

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
