package server

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/health"
	"github.com/cellserver/cellserver/internal/server/keycmd"
)

// This file tells package health of calls and their errors, and says which of them count as failures.

// limitingNames has the names that are limiting commands even where the server does not know them: it
// lacks some of Redis's, and rename-command can remove its own.
var limitingNames = func() map[string]bool {
	names := map[string]bool{}
	for _, name := range slices.Concat(keycmd.MissingWrites(), keycmd.MissingReads()) {
		names[name] = true
	}
	for _, cmd := range command.All() {
		names[cmd.FullName()] = cmd.IsLimiting()
	}
	return names
}()

// An errorSource says where the error comes from with which a command has just answered.
type errorSource uint8

const (
	fromServer       errorSource = iota
	fromRedirection              // EXEC, after one of its commands was redirected
	fromHealthCheck              // the server, to a command that no limiter has sent
	fromScript                   // which returned it, as some limiters do to refuse a call
	fromFailedScript             // which raised it, or got an error from a command
)

func (l *loop) healthTally() *health.Tally { return &l.server.health.Tallies[l.index] }

// userName returns "" for a client that has yet to log in.
func (c *conn) userName() string {
	if c.mustAuthenticate() {
		return ""
	}
	return c.user.Name()
}

// noteCalls counts calls of a command, whether they fail or not.
func (c *conn) noteCalls(cmd *operation, calls int) {
	if c != nil && cmd.IsLimiting() {
		c.loop.healthTally().CountCalls(c.userName(), cmd.fullName, calls)
	}
}

// countError counts an error, and adds the client to its description.
func (c *conn) countError(key health.ErrorKey, describe func() health.Error) {
	if c.console { // which shows its errors
		return
	}
	c.loop.healthTally().CountError(key, func() health.Error {
		e := describe()
		e.Client, _, _ = c.addresses()
		for _, field := range [][2]string{{"name", c.name}, {"library", c.libName}, {"user", key.User}} {
			if field[1] != "" {
				e.Client += fmt.Sprintf(", %s %.64q", field[0], field[1])
			}
		}
		return e
	})
}

// noteRejection counts a command that was refused before it began. An unknown one, nil, is left to
// noteUnknownCommand.
func (c *conn) noteRejection(cmd *operation, err error) {
	if cmd == nil {
		return
	}
	if cmd.Has(command.HTTPMethod) && err == cmd.errArity { // no limiter sends that, but a health check's "GET / HTTP/1.0" is one
		c.errorSource = fromHealthCheck
	} else if err != errNoAuth { // no call succeeds without a login, so there is no share to find
		c.noteCalls(cmd, 1)
	}
	noteError(c, cmd, nil, err.Error())
}

// noteError counts a command's error reply, which is given without its '-'. words may be nil, unless the
// command is a script.
func noteError[Text string | []byte](c *conn, cmd *operation, words [][]byte, reply Text) {
	if c == nil {
		return
	}
	source := c.errorSource
	c.errorSource = fromServer
	key := health.ErrorKey{User: c.userName(), Command: cmd.fullName, Code: health.Code(reply)}
	switch {
	case source == fromScript:
		key.Code = "an error that the script returns"
	case source == fromFailedScript && key.Code == health.OutOfMemory: // the script is not at fault
		key.Weight = health.Failure
	case source == fromFailedScript:
		key.Code, key.Weight = "a script's error", health.Failure
	case key.Code == health.WrongPassword, cmd.Action == command.LogsIn: // noteLoginFailure has it
		return
	case key.Code == health.Moved, key.Code == health.Ask:
		if c.multi != nil {
			c.multi.isRedirected = true
		}
	case isNodeTraffic(cmd, key.Code):
		return
	case cmd.IsLimiting() && source == fromServer:
		key.Weight = health.Failure
	}
	if s := c.loop.server; s.config().TestMode && cmd.isDecision() && !c.console {
		s.rejectedCalls.Add(strings.TrimSuffix(string(reply), "\r\n"))
	}
	c.countError(key, func() health.Error { return describeError(cmd, words, key, source, string(reply)) })
}

// isNodeTraffic reports whether an error is one that nodes get from each other in every restart or
// failover. A node that keeps getting it reports its own problem, such as link_down.
func isNodeTraffic(cmd *operation, code string) bool {
	switch cmd.Sender {
	case command.HealthChecks:
		return code == "NOAUTH" || code == "LOADING" || code == "MASTERDOWN"
	case command.Nodes:
		return code != "NOAUTH" && code != "NOPERM"
	}
	return false
}

// isDecision reports whether a command is one of those on limits that an application calls.
func (c *operation) isDecision() bool { return c.Sender == command.Limiters && c.Has(command.Module) }

// describeError quotes only the server's own errors to limiting commands. A script's text may have anything
// in it, and other commands may quote a password.
func describeError(cmd *operation, words [][]byte, key health.ErrorKey, source errorSource, reply string) health.Error {
	if key.Weight == health.Note || source != fromServer {
		reply = ""
	}
	e := health.ErrorOfReply(cmd.fullName, key.Code, reply)
	namesPolicy := cmd.isOnIdentity || cmd.verb != 0
	switch {
	case source == fromFailedScript && key.Code != health.OutOfMemory:
		e.Remedy = "Look for the error in that application's log."
	case key.Code == health.NoScript && len(words) > 1:
		e.Script = fmt.Sprintf("%.*s", shaDigits+1, words[1])
	case key.Code == "ERR" && namesPolicy:
		e.Remedy = "Correct the call in that client, or the server's --policy-file. CL.POLICY LIST shows the policies."
	case key.Code == "ERR" && cmd.Action == command.SelectsDatabase:
		e.Remedy = "Give that client a database that exists. In a cluster, a database other than 0 needs standalone-port."
	}
	return e
}

// noteUnknownName counts a call of a command that the server does not know, by its name in lower case.
func (c *conn) noteUnknownName(name string, remedy func() string) {
	key := health.ErrorKey{User: c.userName(), Command: name, Code: health.UnknownCommand}
	switch {
	case limitingNames[name]:
		key.Weight = health.Failure
	case strings.HasPrefix(name, "cl."): // misspelt, or from a later release
		key.Weight, key.Command = health.Failure, "cl."
	}
	c.countError(key, func() health.Error {
		return health.Error{Kind: "errors", What: "has refused an unknown command", Remedy: remedy() + ".",
			Verbatim: fmt.Sprintf("has refused the unknown command %q", name)}
	})
}

// noteLogin counts a login, whether it fails or not. user is "" if there is no such user.
func (c *conn) noteLogin(user string) { c.loop.healthTally().CountCalls(user, health.Login, 1) }

func (c *conn) noteLoginFailure(user, remedy string) {
	c.noteLogin(user)
	c.countError(health.ErrorKey{User: user, Command: health.Login, Weight: health.Failure}, func() health.Error {
		return health.Error{Kind: "login", What: "has refused a login (WRONGPASS)", Remedy: strings.ToUpper(remedy[:1]) + remedy[1:] + "."}
	})
}
