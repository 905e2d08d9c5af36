package server

import (
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/resp"
)

// This file lets scripts join a batch, if a connection's turn begins with them. Several then share a step. So the loop
// takes the shards, writes a block of the AOF and publishes its figures once for all of them, and fetches the memory of
// their keys together. Any other script runs at once, as a step of its own.

// scriptsPerTurn is about as many short scripts as run in stepTime. They may take that long, so that one write answers a
// usual pipeline. After turnTime their connection counts as heavy all the same.
const scriptsPerTurn = 32

// A batchedScript is EVAL or one of its relatives. It stays in its connection's input until it has run.
type batchedScript struct {
	entry int // of its connection in the batch
	words [][]byte
	bytes int
}

// addScripts adds the scripts at the start of data, and reports whether there were any. They are then the whole turn of the
// connection, which must take short calls.
func (l *loop) addScripts(b *batch, c *conn, data []byte) bool {
	for added := range scriptsPerTurn {
		cmd, words, n := l.lookAhead(c, data)
		if cmd == nil || !cmd.runsScript() {
			return added > 0
		}
		b.scripts, data = append(b.scripts, batchedScript{len(b.entries), b.keep(words), n}), data[n:]
	}
	return true
}

// runScripts runs the scripts of a batch. A step takes no further script after stepTime, since other loops may be waiting.
func (l *loop) runScripts(b *batch) {
	turn, goesOn := -1, false // the entry whose turn it is
	for next := 0; next < len(b.scripts); {
		l.exclusively(l.server.shards.All(), func() {
			for began, hasRoom := l.bookedTo, true; next < len(b.scripts) && hasRoom; next++ {
				if next%scriptsPerTurn == 0 {
					l.preloadScripts(b, b.scripts[next:min(next+scriptsPerTurn, len(b.scripts))])
				}
				script := &b.scripts[next]
				if script.entry != turn {
					c := b.entries[script.entry].conn
					turn, l.spent = script.entry, 0
					goesOn = l.areGatesOpen(c) && l.takesShortCalls(c) // another connection may have changed that
				}
				goesOn = goesOn && l.runBatched(b, script)
				hasRoom = l.bookedTo-began < stepTime && l.server.shards.MayShareStep()
			}
		})
	}
}

// runBatched reports whether the connection's turn goes on. What does not run is left for its next turn.
func (l *loop) runBatched(b *batch, script *batchedScript) (goesOn bool) {
	e := &b.entries[script.entry]
	c := e.conn
	l.client, l.ownWords = c, false
	hasRun := c.life == alive && l.admit(b, c, script.words, false, true)
	l.client = nil
	if !hasRun {
		return false
	}
	e.rest = e.rest[script.bytes:]
	e.pending, c.heavy, l.ranSlow = len(e.rest) > 0, l.spent > turnTime, false
	return l.spent < stepTime && len(c.out) <= pauseOutputBytes
}

// runsScript reports whether a command is EVAL or one of its relatives.
func (c *operation) runsScript() bool { return c.Keys.CountedAt > 0 }

// lookAhead returns the command at the start of data and its length, if it is valid, has arrived whole and fits into a
// light turn. It changes neither the input nor the connection's parser. The words are valid until the next are parsed.
func (l *loop) lookAhead(c *conn, data []byte) (cmd *operation, words [][]byte, n int) {
	// The parser unquotes an inline command in place, and goes on after an empty one. It sees neither.
	isArray := len(data) > 1 && data[0] == '*' && '1' <= data[1] && data[1] <= '9'
	if !isArray || c.parser.Need() > 0 {
		return nil, nil, 0
	}
	parser := resp.Parser{Limits: c.parser.Limits}
	words, n, err := parser.Next(data, l.words)
	if l.words = words; err != nil || len(words) > wideWords {
		return nil, nil, 0
	}
	if cmd, err = l.lookup(words); err != nil {
		return nil, nil, 0
	}
	return cmd, words, n
}

// preloadScripts fetches the memory of the scripts' keys, for each of which a script would otherwise wait by itself.
func (l *loop) preloadScripts(b *batch, scripts []batchedScript) {
	for _, script := range scripts {
		keys, _, _ := splitKeys(script.words[2:])
		for _, name := range keys {
			l.announce(b.entries[script.entry].conn, name)
		}
	}
	l.preloadHeld()
}

// preloadQueued does the same for the first keys of a transaction's next commands.
func (l *loop) preloadQueued(c *conn, commands []queuedCommand) {
	for _, queued := range commands[:min(len(commands), keyspace.PreloadKeys)] {
		if cmd := queued.command; cmd.decide != nil || cmd.keyed != nil && !cmd.isOnIdentity && cmd.verb == 0 {
			l.announce(c, queued.words[cmd.Keys.First])
		}
	}
	l.preloadHeld()
}

func (l *loop) announce(c *conn, name []byte) {
	key := l.server.shards.Key(c.db, name)
	l.server.shards.EngineOf(key).Announce(&key)
}

// preloadHeld ends a run of announce, on the shards that the loop holds.
func (l *loop) preloadHeld() {
	for shard, held := range l.holds {
		if held {
			l.server.shards.At(shard).Engine().Preload()
		}
	}
}
