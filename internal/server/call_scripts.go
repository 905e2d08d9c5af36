package server

import (
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/resp"
)

// This file runs a pipeline of scripts as one step, as a batch does with calls. So the loop takes the shards, writes a
// block of the AOF and publishes its figures once for all of them, and fetches the memory of their keys together.

// scriptsPerStep is about as many short scripts as run in stepTime. A step may take that long, like one of a task, so that
// one write answers a usual pipeline. After turnTime its connection counts as heavy all the same.
const scriptsPerStep = 32

// A parsedScript is EVAL or one of its relatives, still in the input.
type parsedScript struct {
	words [][]byte
	bytes int
}

// runScripts runs the scripts at the start of data, until one ends the connection's turn or is refused. It returns
// the rest of the input and their number. The connection must take short calls, and have none in the batch.
func (l *loop) runScripts(b *batch, c *conn, data []byte) (rest []byte, ran int) {
	var memory [scriptsPerStep]parsedScript
	scripts, kept, calls := memory[:0], len(b.words), len(b.calls)
	for ahead := data; len(scripts) < cap(scripts); {
		cmd, words, n := l.lookAhead(c, ahead)
		if cmd == nil || !cmd.runsScript() {
			break
		}
		scripts, ahead = append(scripts, parsedScript{b.keep(words), n}), ahead[n:]
	}
	if len(scripts) > 0 {
		l.ownWords = false
		l.exclusively(l.server.shards.All(), func() {
			l.preloadScripts(c, scripts)
			for _, script := range scripts {
				if !l.admit(b, c, script.words, false, true) {
					return
				}
				data, ran = data[script.bytes:], ran+1
				if len(b.calls) > calls || c.life != alive || l.spent > stepTime || len(c.out) > pauseOutputBytes {
					return
				}
			}
		})
	}
	clear(b.words[kept:])
	b.words, l.ranSlow = b.words[:kept], false
	return data, ran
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
func (l *loop) preloadScripts(c *conn, scripts []parsedScript) {
	for _, script := range scripts {
		keys, _, _ := splitKeys(script.words[2:])
		for _, name := range keys {
			l.announce(c, name)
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
