package server

import (
	"errors"
	"slices"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/argv"
)

// This file decides whether a command may run. Everything that can stop a command is in one list of gates, in Redis's order,
// however the command reached the server.

// A way is how a command reaches its execution. Commands replayed from a log or a master use none of them: they were judged
// when they first ran.
type way uint

const (
	asGiven          way = iota // sent by a connection, to run at once
	asQueued                    // sent by a connection after MULTI: it is queued, or it ends the transaction
	byExec                      // from a transaction's queue
	byScript                    // by redis.call
	byReadOnlyScript            // the same, in EVAL_RO or in a script with the flag no-writes
	ways                        // how many there are
)

const (
	byConnection = 1<<asGiven | 1<<asQueued
	byScripts    = 1<<byScript | 1<<byReadOnlyScript
	byAll        = 1<<ways - 1
)

// errWait is not a refusal: the command has to wait, and nothing was done. The gate that returns it makes sure that the
// connection is served again.
var errWait = errors.New("server: the command has to wait")

// A gateJudge returns a gate's refusal, errWait or nil.
type gateJudge func(l *loop, c *conn, cmd *operation, words [][]byte, by way) error

// A gate is one reason to refuse commands.
type gate struct {
	name  string
	ways  uint // that it applies to: a set of 1<<way
	judge gateJudge
	// isOpen reports whether the gate lets the connection's commands pass, until the batch ends or a command outside it
	// runs; nil means always. While all gates are open, a command meets only those that concern it.
	isOpen func(l *loop, c *conn) bool
	// concerns reports whether the gate may refuse a command even while it is open; nil means never. Short calls meet no
	// gate, so addShortCalls checks the user's permissions and the slot itself.
	concerns func(cmd *operation) bool
}

// gates are tried in this order, which is that of Redis's processCommand and scriptCall. A new reason to refuse commands is a
// row here and one in TestGates.
var gates = []gate{
	{"maxclients", byConnection, checkBusReserve, func(_ *loop, c *conn) bool { return !c.inReserve }, nil},
	{"debug", byConnection, judgeDebug, nil, flagged(command.Debug)},
	{"access", byAll, judgeAccess, func(_ *loop, c *conn) bool { return c.authenticated }, anyCommand},
	{"cluster", byConnection | byScripts, judgeSlot, func(l *loop, c *conn) bool { return l.view == nil || !l.view.IsDown && !c.asking }, anyCommand},
	{"read-only script", 1 << byReadOnlyScript, judgeReadOnlyScript, nil, flagged(command.Write)},
	{"memory", byScripts, judgeMemory, nil, anyCommand},
	{"disk", byConnection | byScripts, judgeDisk, func(l *loop, _ *conn) bool { return l.misconfigured == nil }, mayBeChange},
	{"good replicas", byConnection | byScripts, judgeAlone, func(l *loop, _ *conn) bool { return !l.isAlone }, nil},
	{"replica", byConnection | byScripts, judgeReplica, func(l *loop, _ *conn) bool { return !l.readOnly }, nil},
	{"subscriber", byConnection, judgeSubscriber, func(_ *loop, c *conn) bool { return c.subs == nil || c.version > 2 }, nil},
	{"stale data", byConnection | byScripts, judgeStale, func(l *loop, _ *conn) bool { return !l.stale }, nil},
	{"loading", byConnection, judgeLoading, func(l *loop, _ *conn) bool { return !l.loading }, nil},
	{"busy", byConnection, judgeBusy, func(l *loop, _ *conn) bool { return !l.refusing }, nil},
	{"monitor", byConnection, judgeMonitor, func(_ *loop, c *conn) bool { return !c.monitoring }, nil},
	{"tracking", byConnection | 1<<byExec, checkTracking, nil, flagged(command.ReadOnly)},
	{"pause", byConnection, judgePause, func(l *loop, _ *conn) bool { return l.paused == nil }, nil},
	{"congestion", byConnection, judgeCongestion, nil, flagged(command.Publishes)},
}

func anyCommand(*operation) bool { return true }

func flagged(flag command.Flags) func(*operation) bool {
	return func(cmd *operation) bool { return cmd.Has(flag) }
}

func mayBeChange(cmd *operation) bool {
	return cmd.Has(command.MustPersist) || cmd.Action == command.RunsQueue
}

// gatesOf returns the gates of each way that concern a command.
func gatesOf(cmd *operation) (judges [ways][]gateJudge) {
	for _, g := range gates {
		for by := range ways {
			if g.ways&(1<<by) != 0 && g.concerns != nil && g.concerns(cmd) {
				judges[by] = append(judges[by], g.judge)
			}
		}
	}
	return judges
}

func (l *loop) areGatesOpen(c *conn) bool {
	for i := range gates {
		if isOpen := gates[i].isOpen; isOpen != nil && !isOpen(l, c) {
			return false
		}
	}
	return true
}

// judge tries the gates of a way and returns the first refusal, errWait if the command has to wait, or nil if it may run. For a
// script, c is the connection that runs it. open may be true only if areGatesOpen is.
func (l *loop) judge(c *conn, cmd *operation, words [][]byte, by way, open bool) error {
	if open {
		for _, judge := range cmd.gates[by] {
			if err := judge(l, c, cmd, words, by); err != nil {
				return err
			}
		}
		return nil
	}
	for i := range gates {
		if g := &gates[i]; g.ways&(1<<by) != 0 {
			if err := g.judge(l, c, cmd, words, by); err != nil {
				return err
			}
		}
	}
	return nil
}

const (
	debugForNobody = "no"
	debugForLocal  = "local" // clients on this machine
	debugForAll    = "yes"
)

const errDebugOff = argv.ReplyError(`ERR DEBUG command not allowed. If the enable-debug-command option is set to "local", you can run it ` +
	`from a local connection, otherwise you need to set this option in the configuration file, and then restart the server.`)

// judgeDebug checks that the configuration lets the connection use DEBUG, or load and unload modules. As in Redis, this is
// checked before the user's permissions.
func judgeDebug(l *loop, c *conn, cmd *operation, _ [][]byte, _ way) error {
	if !cmd.Has(command.Debug) {
		return nil
	}
	allowed, refusal := l.server.config().EnableDebugCommand, errDebugOff
	if cmd.Action == command.ChangesModules {
		allowed, refusal = l.server.config().EnableModuleCommand, errModuleOff
	}
	if allowed == debugForAll || allowed == debugForLocal && c.isLocal() {
		return nil
	}
	return refusal
}

const errNoAuth = argv.ReplyError("NOAUTH Authentication required.")

// judgeAccess checks that the client is authenticated and that its user may run the command. At EXEC, the user may have lost a
// permission since the command was queued.
func judgeAccess(l *loop, c *conn, cmd *operation, words [][]byte, by way) error {
	if c.authenticated && c.user.Unrestricted() {
		return nil
	}
	context := acl.TopLevel
	switch by {
	case asGiven, asQueued:
		if c.mustAuthenticate() && !cmd.Has(command.NoAuth) {
			c.noteMissingLogin(cmd)
			return errNoAuth
		}
		if by == asQueued {
			context = acl.InTransaction
		}
	case byExec:
		context = acl.InTransaction
	case byScript, byReadOnlyScript:
		context = acl.InScript
	}
	denial := l.denial(c, cmd, words, context)
	switch {
	case denial == nil:
		return nil
	case by == byExec:
		return argv.ReplyError("NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
			"This command is no longer allowed for the following reason: " + denial.ReasonAtExec())
	case context == acl.InScript:
		return argv.ReplyError("ERR The user executing the script " + denial.ReasonInScript())
	}
	return denial
}

const errNoCluster = argv.ReplyError("ERR This instance has cluster support disabled")

// judgeSlot refuses commands on keys that another node decides on, and all if the cluster is down.
func judgeSlot(l *loop, c *conn, cmd *operation, words [][]byte, by way) error {
	if l.view == nil {
		if cmd.Has(command.InCluster) {
			return errNoCluster
		}
		return nil
	}
	byScripts := by == byScript || by == byReadOnlyScript
	if !byScripts {
		l.looks = nil
	}
	if c.standalone {
		return l.judgeStandalone(c, cmd, words, byScripts)
	}
	r, hasKeys := l.requestOf(c, cmd, words)
	if !hasKeys {
		return nil
	}
	verdict := l.view.Judge(&r)
	switch {
	case byScripts && verdict.Looks:
		verdict.Refusal = l.missing(&r, appendStoredKeys(nil, cmd, words))
	case verdict.Looks:
		l.looks = &r
		moves, long := l.server.migrator.InTransit(keysOfRequest(c, cmd, words, l.server.appendKeysToAwait), l.now)
		switch {
		case long:
			verdict.Refusal = cluster.ErrTryAgain
		case moves:
			return errWait // and try again in the next pass
		}
	}
	if held := l.server.held.Load(); held.has(r.Slot) {
		return l.judgeHeld(c, held, byScripts)
	}
	switch {
	case verdict.Refusal == "":
		return nil
	case byScripts:
		return refusalInScript(verdict.Refusal)
	case l.paused == &yieldPause: // the replica may not know yet that it has taken over, and would send the client back
		l.awaitUnpause(c)
		return errWait
	}
	return redirection(verdict.Refusal)
}

// judgeHeld makes a command wait until its slot has been handed over, even if the map says so already: the new owner may not have heard. A
// script can't wait, so what it does without having declared the key is refused.
func (l *loop) judgeHeld(c *conn, held *heldSlots, byScripts bool) error {
	switch {
	case byScripts && held.closed.Load():
		return refusalInScript(cluster.ErrTryAgain)
	case byScripts:
		return nil
	case l.now-held.sinceNs > int64(heldPatience):
		return redirection(cluster.ErrTryAgain)
	}
	l.awaitUnpause(c)
	return errWait
}

// refusalInScript returns what Redis answers to a script, whose client can't follow a redirection within it.
func refusalInScript(refusal string) error {
	switch refusal {
	case cluster.ErrDown, cluster.ErrUnserved:
		return argv.ReplyError("ERR Script attempted to execute a command while the cluster is down")
	case cluster.ErrDownReadOnly:
		return argv.ReplyError("ERR Script attempted to execute a write command while the cluster is down and readonly")
	}
	return argv.ReplyError("ERR Script attempted to access a non local key in a cluster node")
}

const errScriptReadOnly = "ERR Write commands are not allowed from read-only scripts."

func judgeReadOnlyScript(_ *loop, _ *conn, cmd *operation, _ [][]byte, _ way) error {
	if cmd.Has(command.Write) {
		return argv.ReplyError(errScriptReadOnly)
	}
	return nil
}

func judgeDisk(l *loop, c *conn, cmd *operation, _ [][]byte, by way) error {
	if (l.misconfigured != nil && c.does(cmd, command.Write)) || (cmd.Sender == command.HealthChecks && l.refusesPing()) {
		return l.misconfigured
	}
	if cmd.isChange(by == byScript) || (c.runsQueue(cmd) && c.multi.hasChange()) {
		return l.judgeChange(c, by)
	}
	return nil
}

// runsQueue reports whether a command is the EXEC of the connection's transaction.
func (c *conn) runsQueue(cmd *operation) bool {
	return c.multi != nil && cmd.Action == command.RunsQueue
}

// does reports whether a command has a flag, or is EXEC of a transaction that contains a command with the flag.
func (c *conn) does(cmd *operation, flag command.Flags) bool {
	return cmd.Has(flag) || (c.runsQueue(cmd) &&
		slices.ContainsFunc(c.multi.commands, func(queued queuedCommand) bool { return queued.command.Has(flag) }))
}

const errNoReplicas = argv.ReplyError("NOREPLICAS Not enough good replicas to write.")

// judgeAlone refuses changes that might exist nowhere else.
func judgeAlone(l *loop, c *conn, cmd *operation, _ [][]byte, _ way) error {
	if l.isAlone && c.does(cmd, command.Write) {
		return errNoReplicas
	}
	return nil
}

// judgeReplica keeps clients from changing the keys of a replica.
func judgeReplica(l *loop, c *conn, cmd *operation, _ [][]byte, _ way) error {
	if l.readOnly && c.does(cmd, command.Write) {
		return errReadOnly
	}
	return nil
}

const (
	errMasterDown    = argv.ReplyError("MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.")
	errStaleInScript = argv.ReplyError("ERR Can not execute the command on a stale replica")
)

// judgeStale keeps clients from data that may be old.
func judgeStale(l *loop, c *conn, cmd *operation, _ [][]byte, by way) error {
	switch {
	case !l.stale || cmd.Has(command.Stale) && !c.queuesWithout(cmd, command.Stale):
		return nil
	case by == byScript || by == byReadOnlyScript:
		return errStaleInScript
	}
	return errMasterDown
}

// queuesWithout reports whether a command is EXEC of a transaction that contains a command without the flag.
func (c *conn) queuesWithout(cmd *operation, flag command.Flags) bool {
	return c.runsQueue(cmd) &&
		slices.ContainsFunc(c.multi.commands, func(queued queuedCommand) bool { return !queued.command.Has(flag) })
}

// judgeSubscriber refuses most commands on a RESP2 connection that has subscriptions, because the client could confuse replies
// with messages.
func judgeSubscriber(_ *loop, c *conn, cmd *operation, _ [][]byte, _ way) error {
	if c.subs != nil && c.version == 2 && !cmd.Has(command.WhileSubscribed) {
		return argv.ReplyError("ERR Can't execute '" + cmd.FullName() +
			"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	}
	return nil
}

const errLoading = argv.ReplyError("LOADING Redis is loading the dataset in memory")

// allowedWhileLoading reports whether a command may run while the shards do not have their data yet.
func (c *operation) allowedWhileLoading() bool { return c.Has(command.Loading) && c.Keys.Step == 0 }

func judgeLoading(l *loop, _ *conn, cmd *operation, _ [][]byte, _ way) error {
	if l.loading && !cmd.allowedWhileLoading() {
		return errLoading
	}
	return nil
}

const errBusy = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."

// judgeBusy refuses commands that can't run while no shard may be used. In a transaction they are only queued, or, like WATCH
// and SHUTDOWN, refused for another reason.
//
// It comes after the checks on who the client is and what it may do, because the commands that it lets pass end scripts and the
// server.
func judgeBusy(l *loop, _ *conn, cmd *operation, words [][]byte, by way) error {
	switch {
	case !l.refusing:
		return nil
	case !l.server.busy.isOn():
		return errWait // the script has just ended, and the shard is on its way back
	case !cmd.Has(command.AllowBusy):
		return argv.ReplyError(errBusy)
	case by == asQueued && l.looks == nil: // on a slot that moves, even a refusal needs a look at the keys
		return nil
	case cmd.Keys.Step > 0:
		return argv.ReplyError(errBusy)
	case cmd.Action == command.ShutsDown:
		if options, ok := parseShutdown(words[1:]); ok && !options.NoSave && !options.abort {
			return argv.ReplyError(errBusy)
		}
	}
	return nil
}

// judgeMonitor keeps monitors away from the keyspace: Redis treats them as a kind of replica.
func judgeMonitor(_ *loop, c *conn, cmd *operation, _ [][]byte, _ way) error {
	if c.monitoring && (cmd.Has(command.ReadOnly) || cmd.Has(command.Write) || cmd.Has(command.Publishes)) {
		return argv.ReplyError("ERR Replica can't interact with the keyspace")
	}
	return nil
}

func judgePause(l *loop, c *conn, cmd *operation, _ [][]byte, _ way) error {
	if l.holdsBack(c, cmd) {
		l.awaitUnpause(c)
		return errWait
	}
	return nil
}

// judgeCongestion makes a publisher wait while its earlier messages are on their way. It is tried again in the next pass.
func judgeCongestion(l *loop, _ *conn, cmd *operation, _ [][]byte, _ way) error {
	if cmd.Has(command.Publishes) && l.server.congested() {
		return errWait
	}
	return nil
}
