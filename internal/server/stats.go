package server

import (
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/observe"
)

// This file counts and times commands for INFO's commandstats, errorstats and latencystats, for SLOWLOG and for LATENCY. Package
// observe explains what the counters are and who may read them.
//
// # What a call's time is
//
// Commands outside batches are timed one by one. The calls of a batch take fractions of a microsecond each, and reading the
// clock for every one would add noticeably to that. So the batch is timed as a whole, from before its first call to after its
// last, and its time is divided among its calls by their number of keys. That separates an MGET of a thousand keys from a
// hundred CL.THROTTLEs in the same batch, but does not show which of two CL.THROTTLEs took longer. A call's share decides
// whether SLOWLOG records it. LATENCY records the batch as a whole, since the clients waited for all of it.

// countError counts an error reply, which starts with its '-'. The command is the one that failed, or nil if none was begun.
func (l *loop) countError(cmd *operation, reply []byte) {
	index := observe.NoCommand
	if cmd != nil {
		index = cmd.Index
	}
	l.published.Use(func(r *observe.Record) { r.Fail(index, reply) })
}

// countRejection counts a command that was refused before it began. An unknown one, nil, is counted only as an error.
func (l *loop) countRejection(cmd *operation) {
	if cmd != nil {
		l.published.Use(func(r *observe.Record) { r.Reject(cmd.Index) })
	}
}

// isSlow reports whether SLOWLOG records a command that took this long.
func (s *Server) isSlow(spent time.Duration) bool {
	slowerThan := s.config().SlowlogLogSlowerThanMicros
	return slowerThan >= 0 && spent.Microseconds() >= slowerThan
}

// logSlow adds a command to SLOWLOG.
func (s *Server) logSlow(c *conn, words [][]byte, spent time.Duration) {
	peer, _, _ := c.addresses()
	slow := observe.SlowCommand{
		UnixSeconds: s.clock.Now() / clock.NanosPerSecond, Spent: spent, Words: observe.Trimmed(words), Peer: peer, Client: c.name,
	}
	s.stats.AddSlow(slow)
}

// noteLatency records for LATENCY how long a command, or a batch of them, took.
func (l *loop) noteLatency(slow bool, spent time.Duration) {
	event := observe.EventFastCommand
	if slow {
		event = observe.EventCommand
	}
	l.server.noteEvent(event, spent)
}

// noteEvent records an event for LATENCY. Any goroutine may call it.
func (s *Server) noteEvent(event string, spent time.Duration) {
	threshold := s.config().LatencyMonitorThresholdMillis
	if threshold > 0 && spent.Milliseconds() >= threshold {
		s.stats.AddEvent(event, spent)
	}
}

// book counts calls of a command and their total time.
func (l *loop) book(cmd *operation, calls int, spent time.Duration) {
	if l.tally.Full() {
		l.publish()
	}
	l.tally.Count(cmd.Index, calls, spent, l.server.config().LatencyTracking)
}

// bookPass counts how long the pass took, if it had work: that long a client may have waited before its call was read.
func (l *loop) bookPass() {
	if l.quietNs == l.now {
		spent := l.server.clock.Now() - l.now
		l.published.Use(func(r *observe.Record) { r.Passes.Record(spent, 1) })
	}
}

// bookOne counts a command that was timed on its own.
func (l *loop) bookOne(c *conn, cmd *operation, words [][]byte, spent time.Duration) {
	l.book(cmd, 1, spent)
	c.noteCalls(cmd, 1)
	if l.server.isSlow(spent) && !cmd.Has(command.SkipSlowlog) {
		l.server.logSlow(c, redacted(cmd, words), spent)
	}
	l.noteLatency(cmd.Slow(), spent)
}

// A share is the calls of one command and user in a batch.
type share struct {
	command     *operation
	conn        *conn // any of theirs
	calls, keys int
}

// bookBatch counts the calls of a batch and divides its time among them.
func (l *loop) bookBatch(b *batch) {
	shares := make([]share, 0, 8)
	for first := 0; first < len(b.calls); {
		cmd, c, end := b.calls[first].command, b.calls[first].conn, first+1
		for end < len(b.calls) && b.calls[end].command == cmd && (b.calls[end].conn == c || b.calls[end].conn.user == c.user) {
			end++
		}
		run := share{cmd, c, end - first, end - first}
		if b.furtherKeys > 0 {
			run.keys = keysOf(b.calls[first:end])
		}
		if first = end; cmd != nil {
			shares = withShare(shares, run)
		}
	}
	keys, anySlow := len(b.calls)+b.furtherKeys, false
	for _, s := range shares {
		l.book(s.command, s.calls, b.spent*time.Duration(s.keys)/time.Duration(keys))
		s.conn.noteCalls(s.command, s.calls)
		anySlow = anySlow || s.command.Slow()
	}
	if l.server.isSlow(b.spent) {
		l.logSlowCalls(b, keys)
	}
	l.noteLatency(anySlow, b.spent)
}

// withShare adds a run of calls to one of the last shares if it can, so that commands which alternate are booked once.
func withShare(shares []share, run share) []share {
	const lookBack = 4
	for i := max(0, len(shares)-lookBack); i < len(shares); i++ {
		if s := &shares[i]; s.command == run.command && s.conn.user == run.conn.user {
			s.calls, s.keys = s.calls+run.calls, s.keys+run.keys
			return shares
		}
	}
	return append(shares, run)
}

// keys returns a call's number of keys: its share of the batch's work.
func (c *call) keys() int {
	if c.command == nil || c.command.keyed == nil {
		return 1
	}
	if c.several != nil && c.args == nil {
		return len(c.several)
	}
	if c.command.isOnIdentity {
		return keysOfIdentity
	}
	k := &c.command.Keys
	if c.command.verb != 0 {
		return len(c.args) - k.First // a triple has as many words as an identity has keys
	}
	return (k.End(len(c.args)) - k.First + k.Step - 1) / k.Step
}

func keysOf(calls []call) (keys int) {
	for i := range calls {
		keys += calls[i].keys()
	}
	return keys
}

// logSlowCalls adds to SLOWLOG those calls of a slow batch whose share of its time is long enough.
func (l *loop) logSlowCalls(b *batch, keys int) {
	for i := range b.calls {
		c := &b.calls[i]
		if c.command == nil {
			continue
		}
		if part := b.spent * time.Duration(c.keys()) / time.Duration(keys); l.server.isSlow(part) {
			l.server.logSlow(c.conn, c.words(), part)
		}
	}
}

// publish makes the loop's counters readable for others. It is called once per batch, before the replies leave, so that INFO is
// never behind what a client already knows.
func (l *loop) publish() { l.published.Settle(&l.tally, l.now) }

// publishUpToHere publishes everything that the loop has done before the current command, which is about to read it. Within
// EXEC and scripts, that includes the earlier commands of the same step.
func (l *loop) publishUpToHere() {
	l.publish()
	if l.holds == nil {
		l.withOwnShard(func() {})
	}
	for shard, held := range l.holds {
		if held {
			l.server.partitions[shard].Publish(l.now)
		}
	}
}

// words returns a call as a command. For CL.THROTTLE, its relatives and usual calls of CL.MTHROTTLE the words are reconstructed from the parsed call:
// keeping them would cost every call something that only SLOWLOG needs.
func (c *call) words() [][]byte {
	switch {
	case c.several != nil && c.args == nil:
		return severalWords(c.command, c.several)
	case c.command.decide == nil:
		return redacted(c.command, c.args)
	}
	words := [][]byte{[]byte(c.command.Name), c.key.Bytes}
	if c.err != nil {
		return words
	}
	return appendLimit(words, &c.limit, c.quantity)
}

// resetStatistics zeroes what CONFIG RESETSTAT zeroes in Redis: the counters, but not the current state, and neither SLOWLOG
// nor LATENCY.
func (l *loop) resetStatistics() {
	l.publishUpToHere()
	l.server.stats.Reset()
	l.server.accepted.Store(0)
	l.server.rejected.Store(0)
	l.server.strangers.Store(0)
	l.server.replicas.copies.Store(0)
	l.server.replicas.resumed.Store(0)
	l.server.replicas.refused.Store(0)
	l.server.replicas.sentBytes.Reset()
	l.server.follower.ReceivedBytes.Reset()
	l.server.maxmemory.ResetStatistics(l.now)
}
