package server

import (
	"time"

	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/resp"
)

// This file runs CL.USAGE in steps, for a caller with so many open tickets that reading them all at once
// would hold up other clients. For any other caller, the command joins a batch.

func (h handler) readingTickets() handler {
	h.readsTickets = true
	return h
}

// hasManyTickets reports whether an identity may have thousands of open tickets. It needs no shard.
func (s *Server) hasManyTickets(id []byte) bool {
	return s.partitions[s.shards.OfKey(id)].Figures.LargeCallers().Has(policycmd.CallerHash(id))
}

// runUsageInSteps is runLocal for such a call.
func (l *loop) runUsageInSteps(c *conn, cmd *operation, words [][]byte) {
	t := &usageTask{command: cmd, asked: l.asked, tally: l.server.policies.NewTally(c.db, words[1])}
	inSteps := *cmd
	inSteps.handler = handler{local: func(l *loop, _ *session, words [][]byte, w *resp.Writer) { l.inSteps(words, w, t) }}
	l.looks = nil // the last step finds out whether the caller is still on this node
	l.runLocal(c, &inSteps, words)
}

// A usageTask adds up a caller's reservations, and reads all else in its last step.
type usageTask struct {
	command *operation
	asked   bool // ASKING came before the command
	tally   *policycmd.Tally
}

func (t *usageTask) step(l *loop, words [][]byte, w *resp.Writer, until time.Duration) (done bool) {
	l.withKeys(l.shardsOf(t.command, words), func() {
		for done = t.tally.Step(); !done && l.server.clock.Uptime() < until; {
			done = t.tally.Step()
		}
		if done {
			t.answer(l.server, l.client, words, w)
		}
	})
	return done
}

func (t *usageTask) answer(s *Server, client *conn, words [][]byte, w *resp.Writer) {
	c := &call{conn: client, command: t.command, key: s.shards.Key(client.db, words[1]), args: words}
	(&batch{asking: map[*call]bool{c: t.asked}}).judgeAgain(s, c)
	start := len(w.Buf)
	if c.err == nil {
		c.err = s.policies.Usage(policycmd.Call{Key: c.key, Args: words, Tally: t.tally}, w)
	}
	if c.err != nil {
		w.Buf = w.Buf[:start]
		w.Error(c.err.Error())
	}
}

func (t *usageTask) reply(*resp.Writer) {}

func (t *usageTask) gathered() *gathering { return nil }
