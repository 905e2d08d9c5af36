package server

import "github.com/cellserver/cellserver/internal/server/relay"

// This file sends the closing notice, which promises a client that none of its unanswered commands has
// run, or will. The libraries send a charge again on that promise, so a false notice counts it twice.
// A missing notice only makes them report the charge as dropped.
//
// A relay needs no code for it: the notice is the last of the master's bytes, so it follows all replies.

const (
	// limiterName is the client name by which a connection asks for the notice.
	limiterName = "cellserver-limiter"
	// closingNotice is a push in RESP2 too, where no reply can be mistaken for it.
	closingNotice = ">1\r\n+closing\r\n"
)

// asksForNotice excludes strangers, because a connection that gets the notice keeps its socket for a while.
func (c *conn) asksForNotice() bool {
	return c.name == limiterName && !c.mustAuthenticate() && !c.follows()
}

// hasAnsweredAll reports whether the transport has the whole reply of each command that has begun.
func (c *conn) hasAnsweredAll() bool {
	isRunning := c.batch != nil || c.task != nil || c.awaitsEnd
	isSilenced := c.reply == replyOff
	return !isRunning && !isSilenced && c.unsentBytes() == 0
}

// getsNotice reports whether a connection that is closed now is sent the notice.
func (c *conn) getsNotice() bool { return c.life != closed && c.asksForNotice() && c.hasAnsweredAll() }

// closeWithNotice sends the notice after the output, and closes the connection without a reset.
func (l *loop) closeWithNotice(c *conn) {
	s := l.server
	silence, timeout := s.stopTimes.closeSilence, s.stopTimes.close
	switch {
	case l.stopping:
		silence = s.lastSilence()
	case c.standalone && c.discards:
		silence, timeout = relay.CloseSilence, relay.CloseTimeout
	}
	l.forget(c)
	if conn, err := c.transport.Release(); err == nil {
		s.lingering.CloseAfter(conn, closingNotice, silence, timeout)
	}
}
