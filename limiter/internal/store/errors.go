package store

import (
	"errors"
	"fmt"
	"strings"
)

var (
	// ErrUnsupported is wrapped by the error for a command that the server does not know.
	ErrUnsupported = errors.New("limiter: the store lacks a command")

	errNoReply    = errors.New("no reply within the timeout")
	errQueueFull  = errors.New("too many commands are pending")
	errClosed     = errors.New("the connection is closed")
	errNoGreeting = errors.New("no reply to the handshake within the timeout for connecting")
	errDead       = errors.New("the connection has stopped answering")
	errUnasked    = errors.New("the server has sent a reply to no command")
	errReply      = errors.New("unexpected reply")
)

// A ReplyError is an error reply of the server.
type ReplyError string

func (e ReplyError) Error() string { return string(e) }

// code returns the reply's first word. "ERR OOM" counts as "OOM".
func (e ReplyError) code() string {
	if strings.HasPrefix(string(e), "ERR OOM ") {
		return "OOM"
	}
	code, _, _ := strings.Cut(string(e), " ")
	return code
}

// isFailure reports whether the reply means that the server cannot serve, rather than that it
// rejects, redirects or has no room for this one command. Unknown codes count as failures.
func (e ReplyError) isFailure() bool {
	switch e.code() {
	case "ERR", "Cell", "WRONGTYPE", "CROSSSLOT", "MOVED", "ASK", "TRYAGAIN", "OOM", "NOPERM":
		return false
	}
	return true
}

// translate keeps only the text of a connection's error. A timeout in dialing must not be taken for the end
// of the caller's context, nor the refusal of a handshake for the reply to a call.
func translate(err error) error { return errors.New(err.Error()) }

// errorAt names the master in an error.
func errorAt(addr string, err error) error { return fmt.Errorf("limiter: store %s: %w", addr, err) }

// Rejected reports whether the server answered with an error that may concern this command alone.
// While other commands succeed the breaker stays closed, so nothing else reports it.
func Rejected(err error) bool {
	reply, ok := errors.AsType[ReplyError](err)
	return ok && !reply.isFailure() || errors.Is(err, ErrUnsupported)
}

// NeedsSetup reports whether err lasts until somebody changes the setup: the server lacks the policy or the
// command, or the user lacks a permission. Any other error may pass by itself, even a proxy's "ERR".
func NeedsSetup(err error) bool {
	return RejectedPolicy(err) != "" || Replied(err, "NOPERM") || errors.Is(err, ErrUnsupported)
}

// NoRoom reports whether the server has refused a command for lack of memory. The command has had no
// effect, and may succeed later. Meanwhile the server decides the commands that need no new memory.
func NoRoom(err error) bool {
	reply, _ := errors.AsType[ReplyError](err)
	return reply.code() == "OOM"
}

// Replied reports whether err is an error reply that begins with prefix.
func Replied(err error, prefix string) bool {
	reply, _ := errors.AsType[ReplyError](err)
	return strings.HasPrefix(string(reply), prefix)
}

// Permanent reports whether the server would reject the command again. A command that a cluster has
// passed on for longer than the call could follow may succeed later, and so may one that found no room.
func Permanent(err error) bool {
	reply, _ := errors.AsType[ReplyError](err)
	code := reply.code()
	return Rejected(err) && code != "MOVED" && code != "ASK" && code != "TRYAGAIN" && code != "OOM"
}

// forbidden reports whether the user may not run the command, on any key.
func forbidden(err error) bool {
	reply, _ := errors.AsType[ReplyError](err)
	return reply.code() == "NOPERM" && strings.Contains(string(reply), "permissions to run")
}
