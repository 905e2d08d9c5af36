package server

import (
	"bytes"
	"math"
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/script"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/keycmd"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/resp"
)

// This file has EVAL and its relatives. A script is one step over all shards and nothing else runs meanwhile, as in Redis: it
// may use keys that it has not declared, and those are known only when it does.

// shaDigits is the length of a script's name. A word of any other length is never one, whatever it contains.
const shaDigits = 40

const (
	errNoScript      = "NOSCRIPT No matching script. Please use EVAL."
	errNegativeKeys  = "ERR Number of keys can't be negative"
	errTooManyKeys   = "ERR Number of keys can't be greater than number of args"
	errNotBusy       = "NOTBUSY No scripts in execution right now."
	errUnkillable    = "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."
	errScriptKilled  = "ERR Script killed by user with SCRIPT KILL..."
	errScriptArity   = "ERR Wrong number of args calling Redis command from script"
	errScriptNotThis = "ERR This Redis command is not allowed from script"
)

// Call executes one command of the script.
func (r *scriptRun) Call(words [][]byte, version int) []byte {
	l := r.loop
	r.session.version = version
	w := &r.writer
	w.Buf, w.Version = w.Buf[:0], version
	if cmd, err := l.judgeScripted(r, words); err != nil {
		l.client.noteRejection(cmd, err)
		w.Error(err.Error())
	} else {
		l.carryOut(&r.session, cmd, words, w)
		l.feedScripted(r.session.db, cmd, words)
		if l.room.undo.HasFailed() {
			w.Buf = w.Buf[:0]
			w.Error(errOOM.Error())
		}
	}
	r.hasFailed = r.hasFailed || len(w.Buf) > 0 && w.Buf[0] == '-'
	return w.Buf
}

// Raised says that the script has ended with an error that it did not return.
func (r *scriptRun) Raised() { r.hasFailed = true }

// judgeScripted finds a command that a script calls, and returns an error if it may not run. The command
// is nil only if it is unknown.
func (l *loop) judgeScripted(r *scriptRun, words [][]byte) (*operation, error) {
	by := byScript
	if r.readOnly {
		by = byReadOnlyScript
	}
	cmd, err := l.lookup(words)
	switch {
	case cmd == nil:
		l.client.noteUnknownCommand(words)
		return nil, argv.ReplyError(l.unknownInScript(words))
	case !cmd.Takes(len(words)) && !cmd.Has(command.Module):
		return cmd, argv.ReplyError(errScriptArity)
	case err != nil:
		return cmd, err
	case cmd.Has(command.NoScript):
		return cmd, argv.ReplyError(errScriptNotThis)
	}
	if err := l.judge(l.client, cmd, words, by, r.areGatesOpen); err != nil {
		return cmd, err
	}
	if cmd.Has(command.Write) {
		if !l.server.scripts.Commit() { // killed a moment ago
			return cmd, argv.ReplyError(errScriptKilled)
		}
	}
	return cmd, nil
}

// Yield lets the loop serve its connections, once the script has run for longer than busy-reply-threshold.
func (r *scriptRun) Yield() (ran time.Duration) {
	l := r.loop
	now := l.server.clock.Uptime()
	l.bookedTo = now // so the next command's time has some microseconds of the script's own at most
	if now < r.yieldAt {
		if !r.isBusy && r.yieldAt != math.MaxInt64 {
			l.server.progress.Excuse() // a stall counts from busy-reply-threshold
		}
		return now - r.began
	}
	r.isBusy = true
	l.server.busy.begin()
	l.busyPass(0)
	l.bookedTo = l.server.clock.Uptime()
	r.yieldAt = l.bookedTo + busyEvery
	return now - r.began
}

func (l *loop) unknownInScript(words [][]byte) string {
	if container := l.server.commands.find(words[:1]); container != nil {
		return resp.UnknownSubcommandInScript(container.Name, words[1])
	}
	return keycmd.WithAdvice(resp.UnknownInScript(words[0]), words[0])
}

// Log writes a line for redis.log.
func (r *scriptRun) Log(level int, message string) {
	log := r.loop.server.log
	switch level {
	case script.LogDebug:
		log.Debug("%s", message)
	case script.LogVerbose:
		log.Verbose("%s", message)
	case script.LogNotice:
		log.Notice("%s", message)
	default:
		log.Warning("%s", message)
	}
}

// Uptime answers os.clock.
func (r *scriptRun) Uptime() time.Duration { return r.loop.server.clock.Uptime() }

// CheckACL answers redis.acl_check_cmd.
func (r *scriptRun) CheckACL(words [][]byte) (allowed, known bool) {
	cmd, err := r.loop.lookup(words)
	if cmd == nil || err != nil {
		return false, cmd != nil
	}
	return r.loop.client.user.Unrestricted() || r.loop.server.acl.Check(r.loop.client.user, r.loop.accessRequest(cmd, words)) == nil, true
}

func eval(l *loop, c *conn, args [][]byte, w *resp.Writer)         { l.eval(c, args, false, w) }
func evalReadOnly(l *loop, c *conn, args [][]byte, w *resp.Writer) { l.eval(c, args, true, w) }

func (l *loop) eval(c *conn, args [][]byte, readOnly bool, w *resp.Writer) {
	l.withScript(c, args, readOnly, w, func() (*script.Program, error) { return l.server.scripts.Load(args[1]) })
}

func evalSHA(l *loop, c *conn, args [][]byte, w *resp.Writer)         { l.evalSHA(c, args, false, w) }
func evalSHAReadOnly(l *loop, c *conn, args [][]byte, w *resp.Writer) { l.evalSHA(c, args, true, w) }

func (l *loop) evalSHA(c *conn, args [][]byte, readOnly bool, w *resp.Writer) {
	if len(args[1]) != shaDigits {
		w.Error(errNoScript)
		return
	}
	l.withScript(c, args, readOnly, w, func() (*script.Program, error) {
		if p := l.server.store.Scripts.Find(args[1]); p != nil {
			return p, nil
		}
		l.server.store.Scripts.NoteMiss(args[1], l.server.clock.Uptime())
		return nil, argv.ReplyError(errNoScript)
	})
}

// withScript runs the script that find returns, with the keys and arguments among the words of the command. As in Redis, the
// number of keys is checked before the script is looked up.
func (l *loop) withScript(c *conn, args [][]byte, readOnly bool, w *resp.Writer, find func() (*script.Program, error)) {
	if l.monitored {
		l.feedLine(c.db, c.source(), args) // here, so that it comes before the script's own commands
	}
	keys, rest, err := splitKeys(args[2:])
	if err != nil {
		w.Error(err.Error())
		return
	}
	program, err := find()
	if err != nil {
		w.Error(err.Error())
		return
	}
	l.exclusively(l.server.shards.All(), func() { l.runScript(c, program, keys, rest, readOnly, w) })
}

// runScript runs a loaded script. The loop must hold all shards.
func (l *loop) runScript(c *conn, program *script.Program, keys, args [][]byte, readOnly bool, w *resp.Writer) {
	if l.script == nil {
		l.script = &scriptRun{loop: l}
	}
	if err := l.mayBegin(program.Flags); err != nil {
		w.Error(err.Error())
		return
	}
	c.noteDecision()
	run := l.script
	run.session, run.readOnly = session{db: c.db, version: 2, standalone: c.standalone}, readOnly || program.Flags.NoWrites
	run.began, run.areGatesOpen = l.bookedTo, l.areGatesOpen(c)
	run.yieldAt, run.isBusy, run.hasFailed = l.busyFrom(run.began), false, false
	start := len(w.Buf)
	owes, mayBeUndone, hasWritten := false, !run.readOnly && !program.Flags.AllowOOM, false
	fits := l.asWhole(mayBeUndone, func() {
		owes = l.server.scripts.Run(program, keys, args, run, w)
		hasWritten = l.room.undo.HasWrites()
	})
	// The script's reply stands if it rests on no undone write, or is the error itself, with its line.
	if !fits && hasWritten && !bytes.HasPrefix(w.Buf[start:], []byte("-"+errOOM)) {
		w.Buf, run.hasFailed = w.Buf[:start], true
		w.Error(errOOM.Error())
	}
	if isError := w.Buf[start] == '-'; isError && run.hasFailed {
		c.errorSource = fromFailedScript
	} else if isError {
		c.errorSource = fromScript
	}
	l.ranSlow, l.ranStep = false, true // after a short script the turn continues, so that one write sends the replies of many
	if cap(run.writer.Buf) > keptReplyBytes {
		run.writer.Buf = nil
	}
	if run.isBusy {
		l.server.endBusyPeriod()
	}
	if owes {
		time.AfterFunc(process.GiveBackDelay, l.server.scripts.GiveBack)
	}
}

// mayBegin returns why a script may not even begin: one that says what it does is judged like a command that does that. One that says
// nothing may begin, and meets the gates with each of its commands.
func (l *loop) mayBegin(flags script.Flags) error {
	writes := flags.HasShebang && !flags.NoWrites
	switch {
	case l.readOnly && writes:
		return errReadOnly
	case l.stale && !flags.AllowStale:
		return errMasterDown
	}
	return nil
}

// splitKeys reads numkeys key... arg...
func splitKeys(words [][]byte) (keys, args [][]byte, err error) {
	n, ok := resp.ParseRedisInt(words[0])
	switch {
	case !ok:
		return nil, nil, argv.ErrNotInteger
	case n < 0:
		return nil, nil, argv.ReplyError(errNegativeKeys)
	case n > int64(len(words)-1):
		return nil, nil, argv.ReplyError(errTooManyKeys)
	}
	return words[1 : 1+n], words[1+n:], nil
}

func scriptExists(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	w.Array(len(args) - 2)
	for _, sha := range args[2:] {
		found := int64(0)
		if l.server.store.Scripts.Has(sha) {
			found = 1
		}
		w.Int(found)
	}
}

func scriptKill(l *loop, _ *conn, _ [][]byte, w *resp.Writer) {
	switch {
	case l.server.scripts.Kill():
		w.OK()
	case l.server.scripts.Committed():
		w.Error(errUnkillable)
	default:
		w.Error(errNotBusy)
	}
}
