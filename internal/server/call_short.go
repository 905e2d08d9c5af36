package server

import (
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/resp"
)

// This file has the fast path for the usual calls, which package resp calls short. The path that all
// commands take would put the same calls into the batch.

// shortCommands are the operations by resp.ShortCommand. One is nil if its command was renamed.
type shortCommands [shortExec + 1]*operation

// The places of the commands that NextShortCall does not know.
const (
	shortCheck = resp.ShortMThrottle + 1 + iota
	shortMulti
	shortExec
)

func findShortCommands(commands *operations) (found shortCommands) {
	for short, name := range map[resp.ShortCommand]string{
		resp.ShortThrottle: "cl.throttle", resp.ShortPThrottle: "cl.pthrottle", resp.ShortMThrottle: "cl.mthrottle",
		shortCheck: "cl.check", shortMulti: "multi", shortExec: "exec",
	} {
		if cmd := commands.named([]byte(name)); cmd != nil && cmd.Name == name {
			found[short] = cmd
		}
	}
	return found
}

// takesShortCalls reports whether admit would add to the batch any CL.THROTTLE that the user may run on a key of this
// node, provided that the gates are open. Both are true of nearly all connections nearly all the time.
func (l *loop) takesShortCalls(c *conn) bool {
	return c.held == nil && c.multi == nil && c.reply == replyOn && !c.tracking.caching && !l.monitored
}

// addShortCalls adds the calls at the start of data, as far as package resp recognizes them, and
// returns what follows. It stops at a call that may have to be refused: admit decides on that.
func (l *loop) addShortCalls(b *batch, c *conn, data []byte) (rest []byte) {
	shards, commands, parsed := l.server.shards, &l.server.short, &b.shortLimits[0]
	restricted := !c.user.Unrestricted()
	for len(b.calls) < cap(b.calls) {
		short, arguments, head := c.parser.NextShortCall(data)
		cmd := commands[short]
		if cmd == nil {
			n := l.addShortCheck(b, c, data)
			if n == 0 {
				break
			}
			data = data[n:]
			continue
		}
		if short == resp.ShortMThrottle {
			n := l.addShortSeveral(b, c, cmd, data[head:], arguments/resp.LimitArguments)
			if n == 0 {
				break
			}
			data = data[head+n:]
			continue
		}
		n := parsed.Parse(data[head:], arguments)
		if n == 0 || restricted && !c.user.MayUpdate(cmd.aclID, parsed.Key) || cmd.sparesPolicies && policy.IsKey(parsed.Key) {
			break
		}
		var period *gcra.Calendar
		if parsed.PeriodName != nil {
			if period = b.calendars.Find(parsed.PeriodName); period == nil {
				break
			}
		}
		hash := shards.Hash(parsed.Key)
		if !l.serves(hash) {
			break
		}
		data = data[head+n:]
		c.last = cmd
		call := b.add()
		call.conn, call.command, call.mute, call.err = c, cmd, false, nil
		call.key.DB, call.key.Hash, call.key.Bytes = c.db, hash, parsed.Key
		call.shard = shards.OfHash(hash)
		call.quantity = setLimit(&call.limit, parsed, period, cmd.unit)
	}
	return data
}

// setLimit sets all fields of a limit, and returns the quantity.
func setLimit(limit *gcra.Limit, parsed *resp.ShortLimit, period *gcra.Calendar, unit gcra.Unit) (quantity int64) {
	limit.MaxBurst, limit.Count, limit.Period, limit.Unit = parsed.Integers[0], parsed.Integers[1], parsed.Integers[2], unit
	if limit.Window = parsed.Window != 0; limit.Window {
		limit.Kind, limit.Calendar = windowKinds[parsed.Window], period
	}
	return parsed.Integers[3]
}

var windowKinds = [...]gcra.WindowKind{resp.ShortFixed: gcra.Fixed, resp.ShortSliding: gcra.Sliding, resp.ShortLog: gcra.Log}

// addShortSeveral adds the call of CL.MTHROTTLE whose limits are at the start of data, and returns
// their length. It returns 0 for limits that package resp does not recognize, for very many
// and for a call that may have to be refused: admit handles those.
func (l *loop) addShortSeveral(b *batch, c *conn, cmd *operation, data []byte, count int) (n int) {
	if count > usualLimits {
		return 0
	}
	shards, before := l.server.shards, len(b.requests)
	requests := slices.Grow(b.requests, count)[:before+count] // with the fields of their previous use
	several := requests[before:]
	var keys [usualLimits][]byte
	for i := range several {
		parsed := &b.shortLimits[1+i]
		size := parsed.Parse(data[n:], resp.LimitArguments)
		if size == 0 || cmd.sparesPolicies && policy.IsKey(parsed.Key) {
			return 0
		}
		keys[i] = parsed.Key
		n += size
	}
	if !c.user.Unrestricted() && !c.user.MayUpdate(cmd.aclID, keys[:count]...) {
		return 0
	}
	for i := range several {
		parsed := &b.shortLimits[1+i]
		var period *gcra.Calendar
		if parsed.PeriodName != nil {
			if period = b.calendars.Find(parsed.PeriodName); period == nil {
				return 0
			}
		}
		r := &several[i]
		r.Key.DB, r.Key.Hash, r.Key.Bytes = c.db, shards.Hash(parsed.Key), parsed.Key
		r.Quantity = setLimit(&r.Limit, parsed, period, cmd.unit)
		if !l.servesWith(c, r.Key.Hash, several[0].Key.Hash) {
			return 0
		}
	}
	b.requests = requests
	c.last = cmd
	call := b.add()
	call.conn, call.command, call.mute, call.err = c, cmd, false, nil
	call.several, call.args = several, nil
	call.key = several[0].Key
	call.shard = shards.OfHash(call.key.Hash)
	for i := 1; i < count; i++ {
		b.tieTo(call, shards.OfHash(several[i].Key.Hash))
	}
	b.furtherKeys += count - 1
	return n
}
