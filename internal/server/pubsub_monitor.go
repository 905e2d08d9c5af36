package server

import (
	"fmt"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/resp"
)

// This file feeds MONITOR. While there are monitors anywhere, each loop collects a line for every command that it executes, and
// after each batch shares the lines with the loops that have monitors. The lines of one loop are in order; those of different
// loops may be a batch apart. As in Redis, a script's commands follow the command that runs it, and a transaction's commands
// appear when EXEC executes them, before EXEC itself.
//
// A loop looks for monitors once per batch, so the feed costs nothing while there are none.

// feedMonitors records a command that a connection has executed. Like Redis, it hides administrative commands.
func (l *loop) feedMonitors(c *conn, cmd *operation, words [][]byte) {
	if !cmd.Has(command.Admin) && !cmd.Has(command.SkipMonitor) {
		l.feedLine(c.db, c.source(), redacted(cmd, words))
	}
}

// feedLine appends one line to the feed: +<seconds>.<microseconds> [<db> <source>] "word" "word".
func (l *loop) feedLine(db int, source string, words [][]byte) {
	l.feed = fmt.Appendf(l.feed, "+%d.%06d [%d %s]", l.now/clock.NanosPerSecond, l.now%clock.NanosPerSecond/1000, db, source)
	for _, word := range words {
		l.feed = append(l.feed, ' ')
		l.feed = resp.AppendQuoted(l.feed, word)
	}
	l.feed = append(l.feed, '\r', '\n')
}

// maxFeedBytes is the most that a long-running script may add to the feed before it is shared: twice what may wait for a
// monitor by default.
const maxFeedBytes = 64 << 20

// feedScripted records a command of a script. Beyond maxFeedBytes it records nothing more, and shareFeed closes the monitors.
func (l *loop) feedScripted(db int, cmd *operation, words [][]byte) {
	if l.monitored && !cmd.Has(command.Admin) && !cmd.Has(command.SkipMonitor) && len(l.feed) <= maxFeedBytes {
		l.feedLine(db, "lua", words)
	}
}

// shareFeed sends the lines collected since the last time to the loops that have monitors. If a loop has fallen too far behind,
// its monitors are closed, since a feed with gaps would mislead.
func (l *loop) shareFeed() {
	feed := l.feed
	l.feed = nil
	for _, target := range l.server.loops {
		if target.monitorCount.Load() == 0 {
			continue
		}
		if target.undelivered.Load() > maxUndelivered || len(feed) > maxFeedBytes {
			target.post(&envelope{Deliver: (*loop).closeMonitors})
			continue
		}
		target.undelivered.Add(int64(len(feed)))
		target.post(&envelope{Deliver: func(l *loop) {
			l.undelivered.Add(-int64(len(feed)))
			for c := range l.monitors {
				if c.reply != replyOff {
					c.push(feed)
				}
			}
		}})
	}
}

func (l *loop) closeMonitors() {
	for c := range l.monitors {
		l.published.Use(func(r *observe.Record) { r.OutputLimitCloses++ })
		l.close(c)
	}
}
