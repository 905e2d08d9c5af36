package server

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/resp"
)

// A handler does the work of a command. Exactly one of its functions is set.
type handler struct {
	// decide answers CL.THROTTLE and commands with the same arguments and reply. The arguments are parsed before the shard is
	// locked.
	decide func(e *engine.Engine, key *engine.Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error
	// keyed runs on the shard of the command's keys, on whichever loop the connection is, and may use the shard freely. If the
	// keys belong to several shards, it holds them all.
	keyed func(s *Server, c *call, w *resp.Writer)
	// parse, if set, does the part of keyed that needs no shard. It is called when the call is added to a batch.
	parse func(s *Server, b *batch, c *call) error
	// local runs on the client's loop, once all earlier commands of the connection have been answered. Scripts may call it, so
	// it does not see the connection: the session is the client's or the script's.
	local func(l *loop, s *session, args [][]byte, w *resp.Writer)
	// own is like local, for a command that acts on the connection itself or that scripts may not call for another reason.
	own func(l *loop, c *conn, args [][]byte, w *resp.Writer)

	isOnIdentity bool           // the key is an identity, which stands for the keys that package policy derives
	readsTickets bool           // all that are open for that identity
	verb         policycmd.Verb // of a command of triples, whose keys may be identities; otherwise 0

	unit      gcra.Unit // of the periods and waits of a command on a limit
	arguments string    // of a CL. command, for the error that shows its usage; "": those of a limit and a quantity
}

// An operation is a command of the table together with what the server adds to it: the function that does its work, and its
// number in ACLs.
type operation struct {
	command.Command
	handler
	aclID acl.CommandID
	gates [ways][]gateJudge // those that may refuse it while they are open

	fullName       string // FullName, which would allocate
	errArity       error  // for the wrong number of arguments
	mayAdd         bool   // to the memory of keys that are not evicted
	sparesPolicies bool   // it changes limits by their keys, on a server with a policy file
}

// operations are the commands of one server, whose configuration may have renamed them.
type operations struct {
	names *command.Table
	all   []*operation // by command.Command.Index
}

// find returns the operation that the words name, or nil. For a container, that is its subcommand if it has one with that name.
func (o *operations) find(words [][]byte) *operation { return o.of(o.names.Find(words)) }

// named returns the operation with a name in COMMAND INFO's notation, "get" or "client|id", or nil.
func (o *operations) named(name []byte) *operation { return o.of(o.names.Named(name)) }

func (o *operations) of(row *command.Command) *operation {
	if row == nil {
		return nil
	}
	return o.all[row.Index]
}

// recentCommands finds a command by the word that named it before, which saves folding and hashing that word.
type recentCommands [256]struct {
	word    string
	command *operation
}

// find is operations.find.
func (r *recentCommands) find(all *operations, words [][]byte) *operation {
	word := words[0]
	if len(word) < 2 {
		return all.find(words)
	}
	recent := &r[word[0]+word[1]<<1+word[len(word)-1]*9+byte(len(word))<<4] // tells the common commands apart
	if recent.word == string(word) {
		return recent.command
	}
	cmd := all.find(words)
	if cmd != nil && cmd.Subcommands == nil && cmd.Container == "" {
		recent.word, recent.command = string(word), cmd
	}
	return cmd
}

// decideConstant stands in for CL.THROTTLE under constant-reply.
func decideConstant(_ *engine.Engine, _ *engine.Key, _ *gcra.Limit, _ int64, decision *gcra.Decision) error {
	*decision = gcra.Decision{Limit: 101, Remaining: 100, RetryAfter: -1, ResetAfter: 1}
	return nil
}
