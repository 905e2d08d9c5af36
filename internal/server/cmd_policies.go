package server

import (
	"cmp"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/resp"
)

// This file connects package policycmd to loops and batches.

// keysOfIdentity is how many keys a command on an identity counts as in its batch: the assignments and
// two counters. Being more than one, it also makes replicas apply the command's changes at once.
const keysOfIdentity = 3

// onIdentity makes the handler of a command whose key is an identity.
func onIdentity(answer func(*policycmd.Service, policycmd.Call, *resp.Writer) error, arguments string) handler {
	return handler{isOnIdentity: true, arguments: arguments, keyed: func(s *Server, c *call, w *resp.Writer) {
		start := len(w.Buf)
		call := policycmd.Call{Key: c.key, Args: c.args, Prepared: c.check, Client: c.conn}
		if view := s.view.Load(); view != nil {
			_, call.SlotMoves = view.Move(keyspace.SlotOfHash(c.key.Hash))
		}
		if err := answer(s.policies, call, w); err != nil {
			w.Buf = w.Buf[:start]
			w.Error(err.Error())
		}
	}}
}

// logged prepares a command for the log of changes. It looks up the client's address at once, because
// a busy pass may close the socket before the batch is executed. The descriptor may then be another client's.
func (h handler) logged() handler {
	h.parse = func(_ *Server, _ *batch, c *call) error {
		c.conn.addresses()
		return nil
	}
	return h
}

// Who names the connection in the log of changes.
func (c *conn) Who() (user, address string) {
	return c.user.Name(), cmp.Or(c.source(), "a closed connection")
}

// prepared lets a batch preload the keys of CL.CHECK or CL.CHARGE.
func (h handler) prepared(isCharge bool) handler {
	h.parse = func(s *Server, b *batch, c *call) error {
		check := b.checks.Add()
		err := s.policies.Prepare(check, c.key.DB, c.args, isCharge)
		if err == nil {
			c.check = check
		}
		return err
	}
	return h
}

// checking answers a prepared CL.CHECK without the copies that a policycmd.Call takes.
func (h handler) checking() handler {
	unprepared := h.keyed
	h.keyed = func(s *Server, c *call, w *resp.Writer) {
		if c.check == nil {
			unprepared(s, c, w)
		} else if err := s.policies.CheckPrepared(c.check, w); err != nil {
			w.Error(err.Error())
		}
	}
	return h
}

// addShortCheck is the fast path for CL.CHECK with one policy. It adds the call at the start of data and
// returns its length, or returns 0 for any other input and for a call that may be refused: admit handles those.
func (l *loop) addShortCheck(b *batch, c *conn, data []byte) (n int) {
	cmd := l.server.short[shortCheck]
	if cmd == nil {
		return 0
	}
	b.words = slices.Grow(b.words, 4)
	words := (*[4][]byte)(b.words[len(b.words):cap(b.words)])
	if n = c.parser.NextShortCheck(data, words); n == 0 {
		return 0
	}
	if !c.user.Unrestricted() && !c.user.MayUpdate(cmd.aclID, words[1]) {
		return 0
	}
	check := b.checks.Add()
	if l.server.policies.Prepare(check, c.db, words[:], false) != nil || !l.serves(check.Key().Hash) {
		b.checks.RemoveLast()
		return 0
	}
	b.words, c.last = b.words[:len(b.words)+len(words)], cmd
	call := b.add()
	call.conn, call.command, call.mute, call.err = c, cmd, false, nil
	call.key, call.args, call.check = *check.Key(), words[:], check
	call.shard = l.server.shards.OfHash(call.key.Hash)
	b.furtherKeys += keysOfIdentity - 1
	return n
}

func policyList(l *loop, _ *session, _ [][]byte, w *resp.Writer) { l.server.policies.List(w) }

// policyLoad reads the file away from the loop, which a large file or a slow disk would hold up.
func policyLoad(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	if l.refusesInStep(w) {
		return
	}
	policies := l.server.policies
	l.inBackground(args, w, func() func(w *resp.Writer) {
		if err := policies.Reload(); err != nil {
			return func(w *resp.Writer) { w.Error(err.Error()) }
		}
		return (*resp.Writer).OK
	})
}

// watchPolicies reloads the policy file within about a second of a change, until the loops end.
func (s *Server) watchPolicies() {
	ticker := time.NewTicker(500 * time.Millisecond)
	defer ticker.Stop()
	s.policies.Watch(ticker.C, s.stopped)
}
