package server

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file decides whether this node of a cluster carries out a command, or who does.
//
// A gate, judgeSlot, judges each command by the map when it arrives. The usual calls of CL.THROTTLE pass by the gate, since addShortCalls has looked
// whether their slot is served. While a slot moves, it also matters whether the node has the key: only who has the key's shard can tell, so
// such a call is judged again there. So is every call if the map has changed since it arrived.

// A redirection refuses a command because of its slot. After EXEC it is the reply as it is: clients follow it.
type redirection string

func (r redirection) Error() string { return string(r) }

// requestOf describes a command by its keys, or EXEC by those of all that it is to carry out.
func (l *loop) requestOf(c *conn, cmd *operation, words [][]byte) (r cluster.Request, hasKeys bool) {
	keys := keysOfRequest(c, cmd, words, appendKeys)
	if len(keys) == 0 {
		return r, false
	}
	r.Writes = c.mayWrite(cmd)
	r.Slot, r.Asking, r.ReadOnly, r.TLS = slot.Of(keys[0]), l.asked, c.readOnly, l.server.isTLS(c)
	r.Moves = cmd.Action == command.MigratesKeys
	for _, key := range keys[1:] {
		r.Crosses = r.Crosses || slot.Of(key) != r.Slot
	}
	return r, true
}

// keysOfRequest returns the keys of a command, or for EXEC those of all that it is to carry out, as
// appendKeys finds them.
func keysOfRequest(c *conn, cmd *operation, words [][]byte, appendKeys func([][]byte, *operation, [][]byte) [][]byte) (keys [][]byte) {
	if !c.runsQueue(cmd) {
		return appendKeys(nil, cmd, words)
	}
	for _, queued := range c.multi.commands {
		keys = appendKeys(keys, queued.command, queued.words)
	}
	return keys
}

// appendKeys appends the keys of a command. The channels of SSUBSCRIBE and its like have slots too.
func appendKeys(keys [][]byte, cmd *operation, words [][]byte) [][]byte {
	first, end, step := cmd.KeyIndexes(words)
	if cmd.Keys.Access&command.NotKey != 0 {
		first, end, step = cmd.Keys.First, cmd.Keys.End(len(words)), cmd.Keys.Step
	}
	for i := first; i < end; i += step {
		keys = append(keys, words[i])
	}
	return keys
}

// appendStoredKeys is appendKeys, except that an identity is replaced by the prefix of its keys.
func appendStoredKeys(keys [][]byte, cmd *operation, words [][]byte) [][]byte {
	if cmd.isOnIdentity {
		return append(keys, policy.AppendPrefix(nil, words[cmd.Keys.First]))
	}
	if cmd.verb != 0 {
		return appendKeysOfTriples(keys, cmd.verb, words)
	}
	return appendKeys(keys, cmd, words)
}

// appendKeysToFind is appendStoredKeys for a caller who has the keys' shard. A script's key may be an
// identity, so a script stays on this node while an identity of that name does.
func (s *Server) appendKeysToFind(keys [][]byte, cmd *operation, words [][]byte) [][]byte {
	first := len(keys)
	keys = appendStoredKeys(keys, cmd, words)
	for i := first; i < len(keys) && s.mayNameIdentities(cmd); i++ {
		if prefix := policy.AppendPrefix(nil, keys[i]); s.migrator.IsHere(s.shards.Key(0, prefix)) {
			keys[i] = prefix
		}
	}
	return keys
}

// appendKeysToAwait is appendStoredKeys for a caller who has no shard, and so cannot tell whether a
// script's key is an identity. The script waits while either is on its way.
func (s *Server) appendKeysToAwait(keys [][]byte, cmd *operation, words [][]byte) [][]byte {
	first := len(keys)
	keys = appendStoredKeys(keys, cmd, words)
	if s.mayNameIdentities(cmd) {
		for _, key := range keys[first:] {
			keys = append(keys, policy.AppendPrefix(nil, key))
		}
	}
	return keys
}

// mayNameIdentities reports whether the command runs a script that may use its keys as identities.
func (s *Server) mayNameIdentities(cmd *operation) bool {
	return cmd.runsScript() && s.policies.HasFile()
}

// isTLS reports whether a client has come to the port for TLS, and so has to be sent to such ports.
func (s *Server) isTLS(c *conn) bool {
	port := s.config().TLSPort
	if port == 0 {
		return false
	}
	_, local, _ := c.transport.Describe()
	return local[max(0, len(local)-len(strconv.Itoa(port))-1):] == ":"+strconv.Itoa(port)
}

// missing decides about a command on a slot that moves, by the keys that the node has. The caller has their shard.
func (l *loop) missing(r *cluster.Request, keys [][]byte) (refusal string) {
	if moves, _ := l.server.migrator.InTransit(keys, l.now); moves {
		return cluster.ErrTryAgain
	}
	// A transaction may name a key often. It is still one key, which may begin at the target.
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	missing := 0
	for _, each := range keys {
		if !l.server.migrator.IsHere(l.server.shards.Key(0, each)) {
			missing++
		}
	}
	return l.view.Missing(r, missing, len(keys))
}

// serves reports whether the node decides on a key with that hash without any question.
func (l *loop) serves(hash uint64) bool {
	return l.view == nil || l.view.Served().Has(keyspace.SlotOfHash(hash))
}

// servesWith is serves for a key that a call names after another one.
func (l *loop) servesWith(c *conn, hash, first uint64) bool {
	return l.view == nil || (c.standalone || keyspace.SlotOfHash(hash) == keyspace.SlotOfHash(first)) && l.serves(hash)
}

// mustJudgeAgain reports whether calls of the batch are to be judged by who has their shard.
func (b *batch) mustJudgeAgain(s *Server) bool { return b.looks || b.view != s.view.Load() }

// judgeAgain refuses a call that is not for this node, or not any more. The caller has the call's shard.
func (b *batch) judgeAgain(s *Server, c *call) {
	view := s.view.Load()
	if c.err != nil || c.command == nil || view == nil {
		return
	}
	r := cluster.Request{Slot: keyspace.SlotOfHash(c.key.Hash), Writes: c.command.Has(command.Write), Asking: b.asking[c],
		ReadOnly: c.conn.readOnly, TLS: s.isTLS(c.conn)}
	verdict := view.Judge(&r)
	if verdict.Looks {
		missing, keys, moves := 0, 0, false
		c.eachKey(s, func(key engine.Key) {
			keys++
			if !s.migrator.IsHere(key) {
				missing++
			}
			if isMoving, _ := s.migrator.InTransit([][]byte{key.Bytes}, 0); isMoving { // since the gate has looked
				moves = true
			}
		})
		if verdict.Refusal = view.Missing(&r, missing, keys); moves {
			verdict.Refusal = cluster.ErrTryAgain
		}
	}
	if held := s.held.Load(); verdict.Refusal == "" && held.has(r.Slot) && held.closed.Load() {
		verdict.Refusal = cluster.ErrTryAgain
	}
	switch {
	case verdict.Refusal == "":
	case c.conn.standalone:
		c.err = errReadOnly // as on any master that has just been demoted
	default:
		c.err = redirection(verdict.Refusal)
	}
}

// eachKey calls visit for all keys of the call.
func (c *call) eachKey(s *Server, visit func(key engine.Key)) {
	if c.command.isOnIdentity || c.command.verb != 0 {
		for _, key := range appendStoredKeys(nil, c.command, c.args) {
			visit(s.shards.Key(c.key.DB, key))
		}
		return
	}
	if c.several != nil {
		for i := range c.several {
			visit(c.several[i].Key)
		}
		return
	}
	visit(c.key)
	if c.args == nil || c.command.decide != nil {
		return
	}
	for _, key := range appendKeys(nil, c.command, c.args)[1:] {
		visit(s.shards.Key(c.key.DB, key))
	}
}

// markLooking notes that the call that was just added to a batch depends on the keys that are here, if so.
func (l *loop) markLooking(b *batch) {
	if l.looks == nil {
		return
	}
	b.looks = true
	if l.asked {
		if b.asking == nil {
			b.asking = make(map[*call]bool)
		}
		b.asking[&b.calls[len(b.calls)-1]] = true
	}
}
