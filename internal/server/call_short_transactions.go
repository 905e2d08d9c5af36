package server

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/resp"
)

// This file lets a transaction of short calls and of plain commands on keys join a batch. A batch executes a connection's calls on
// one shard, or on tied shards, in order, at one time and with no other command between them, which is all that EXEC
// promises. So if the whole transaction has arrived, nothing needs to be queued, and no shard taken.

const (
	multiCommand = "*1\r\n$5\r\nmulti\r\n"
	execCommand  = "*1\r\n$4\r\nexec\r\n"
)

// A shortTransaction is the calls of a batch that came between MULTI and EXEC.
type shortTransaction struct{ first, calls int }

// addShortTransaction adds the transaction at the start of data, and returns its length. It returns 0
// and leaves the batch as it was, unless all its commands are short calls or plain, are on one
// slot in a cluster, and fit into the batch. The connection must take short calls.
func (l *loop) addShortTransaction(b *batch, c *conn, data []byte) (n int) {
	if !startsWithCommand(data, multiCommand) || l.ranStep || !l.takesShortTransaction(c) {
		return 0
	}
	first, words, requests, keys, last := len(b.calls), len(b.words), len(b.requests), b.furtherKeys, c.last
	rest := data[len(multiCommand):]
	for before := 0; len(rest) != before && !startsWithCommand(rest, execCommand); {
		before = len(rest)
		if rest = l.addShortCalls(b, c, rest); len(rest) == before {
			rest = rest[l.addPlain(b, c, rest):]
		}
	}
	calls := b.calls[first:]
	if len(calls) > 0 && startsWithCommand(rest, execCommand) && l.areTogether(calls) {
		b.transactions = append(b.transactions, shortTransaction{first, len(calls)})
		b.staged, c.last = true, l.server.short[shortExec]
		for i := range calls {
			b.tieTo(&calls[0], calls[i].shard)
			calls[i].beginsStep = i == 0
		}
		return len(data) - len(rest) + len(execCommand)
	}
	for i := range calls {
		if calls[i].check != nil {
			b.checks.RemoveLast()
		}
		calls[i].several, calls[i].check, calls[i].beginsStep = nil, nil, false
	}
	b.calls, b.words, b.requests = b.calls[:first], b.words[:words], b.requests[:requests]
	b.furtherKeys, c.last = keys, last
	return 0
}

// addPlain adds the command at the start of data, and returns its length. It returns 0 unless that is a command
// such as INCR or MGET, which is plain and certain to pass the gates.
func (l *loop) addPlain(b *batch, c *conn, data []byte) (n int) {
	if len(b.calls) == cap(b.calls) {
		return 0
	}
	cmd, words, n := l.lookAhead(c, data)
	if cmd == nil || !cmd.isPlain() || c.tracking.mayCache() {
		return 0
	}
	key := l.server.shards.Key(c.db, words[cmd.Keys.First])
	isAllowed := c.user.Unrestricted() || l.server.acl.Check(c.user, l.accessRequest(cmd, words)) == nil
	if !isAllowed || !l.serves(key.Hash) {
		return 0
	}
	for k, i := &cmd.Keys, cmd.Keys.First+cmd.Keys.Step; l.view != nil && i < k.End(len(words)); i += k.Step {
		if !l.servesWith(c, l.server.shards.Hash(words[i]), key.Hash) {
			return 0
		}
	}
	l.ownWords = false
	l.addKeyed(b, c, cmd, words, key)
	return n
}

// isPlain reports whether a command names its keys, and needs nothing of a batch but its place.
func (c *operation) isPlain() bool {
	return c.keyed != nil && c.parse == nil && !c.isOnIdentity && c.verb == 0
}

func startsWithCommand(data []byte, command string) bool {
	if len(data) < len(command) {
		return false
	}
	for i := range len(command) {
		if is := data[i]; is != command[i] && (command[i] < 'a' || is != command[i]-'a'+'A') {
			return false
		}
	}
	return true
}

// takesShortTransaction reports whether MULTI and EXEC are certain to succeed, and to be left out of
// SLOWLOG.
func (l *loop) takesShortTransaction(c *conn) bool {
	multi, exec := l.server.short[shortMulti], l.server.short[shortExec]
	if multi == nil || exec == nil || c.watched != nil || l.server.isSlow(0) || l.room.shortage != engine.NoShortage {
		return false
	}
	return c.user.Unrestricted() || c.user.MayUpdate(multi.aclID) && c.user.MayUpdate(exec.aclID)
}

// areTogether reports whether calls may be in one transaction, which in a cluster has one slot.
func (l *loop) areTogether(calls []call) bool {
	for i := 1; i < len(calls); i++ {
		if !l.servesWith(calls[0].conn, calls[i].key.Hash, calls[0].key.Hash) {
			return false
		}
	}
	return true
}

// finishTransactions counts MULTI and EXEC for an executed batch. In front of each transaction's first
// reply, it puts those to MULTI and to the queued commands, and the head of EXEC's.
func (l *loop) finishTransactions(b *batch) {
	head := resp.Writer{Buf: l.outputs.take()}
	calls, noted := 0, 0
	for i, t := range b.transactions {
		if i == 0 || t.calls != b.transactions[i-1].calls {
			head.Buf = append(head.Buf[:0], "+OK\r\n"...)
			for range t.calls {
				head.Buf = append(head.Buf, "+QUEUED\r\n"...)
			}
			head.Array(t.calls)
		}
		first := &b.calls[t.first]
		first.reply = slices.Insert(first.reply, 0, head.Buf...)
		calls += t.calls
		next := i + 1
		if isUsersLast := next == len(b.transactions) || b.calls[b.transactions[next].first].conn.user != first.conn.user; isUsersLast {
			first.conn.noteCalls(l.server.short[shortMulti], next-noted)
			first.conn.noteCalls(l.server.short[shortExec], next-noted)
			noted = next
		}
	}
	l.outputs.give(head.Buf)
	l.book(l.server.short[shortMulti], len(b.transactions), 0)
	l.book(l.server.short[shortExec], len(b.transactions), b.spent*time.Duration(calls)/time.Duration(len(b.calls)))
}
