package server

import (
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/internal/server/clock"
)

// line returns the connection's line in CLIENT LIST, with the fields of Redis 7.
func (c *conn) line(nowNanos int64) string {
	peer, local, fd := c.addresses()
	flags := ""
	for _, flag := range []struct {
		set    bool
		letter string
	}{
		{c.follows(), "S"}, {c.monitoring, "O"}, {c.subs != nil, "P"}, {c.multi != nil, "x"}, {c.waiting, "b"},
		{c.tracking.on, "t"}, {c.life == ending, "c"}, {c.life == killed, "A"},
		{c.transport.IsUnix(), "U"}, {c.readOnly, "r"}, {c.noEvict, "e"}, {c.noTouch, "T"},
	} {
		if flag.set {
			flags += flag.letter
		}
	}
	if flags == "" {
		flags = "N"
	}
	events := "r"
	switch {
	case c.full:
		events = "w"
	case c.stalled():
		events = "rw"
	}
	lastCommand := "NULL"
	if c.last != nil {
		lastCommand = c.last.FullName()
	}
	age := int64((c.loop.server.clock.Uptime() - c.created).Seconds())
	idle := (nowNanos - c.lastUseNs) / clock.NanosPerSecond
	queuedCommands, queuedBytes := -1, 0
	if c.multi != nil {
		queuedCommands, queuedBytes = len(c.multi.commands), c.multi.bytes
	}
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d"+
		" qbuf=%d qbuf-free=%d argv-mem=%d multi-mem=%d rbs=%d rbp=%d obl=%d oll=%d omem=%d tot-mem=%d events=%s cmd=%s user=%s"+
		" redir=%d resp=%d lib-name=%s lib-ver=%s",
		c.id, peer, local, fd, c.name, age, idle, flags, c.db,
		c.subs.count(plainChannel), c.subs.count(channelPattern), c.subs.count(shardChannel), queuedCommands,
		len(c.in), cap(c.in)-len(c.in), c.argumentBytes(), queuedBytes, cap(c.out), cap(c.out), len(c.out), len(c.unsent.buffers), c.unsent.held+max(0, cap(c.out)-outputBytes), c.allBytes(),
		events, lastCommand, c.user.Name(), c.redirect(), c.version, c.libName, c.libVer)
}

// argumentBytes returns the length of the words that the connection keeps for a command that waits.
// The words of other commands are never copied out of the input.
func (c *conn) argumentBytes() (bytes int) {
	var words [][]byte
	if c.task != nil {
		words = c.task.words
	} else if c.held != nil {
		words = c.held.words
	}
	for _, word := range words {
		bytes += len(word)
	}
	return bytes
}

// addresses returns the peer's address, the local address and the descriptor (-1 if there is none). It asks the transport only
// once, because listing thousands of connections keeps their loops waiting.
func (c *conn) addresses() (peer, local string, fd int) {
	if c.local == "" {
		c.peer, c.local, c.fd = c.transport.Describe()
	}
	return c.peer, c.local, c.fd
}

// source returns the connection's name in the feed of MONITOR.
func (c *conn) source() string {
	peer, local, _ := c.addresses()
	if c.transport.IsUnix() {
		return "unix:" + strings.TrimSuffix(local, ":0")
	}
	return peer
}

// redirect returns CLIENT GETREDIR's answer: -1 if tracking is off, 0 if nothing is redirected.
func (c *conn) redirect() int64 {
	if c.tracking.on {
		return c.tracking.redirect
	}
	return -1
}
