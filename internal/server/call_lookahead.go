package server

import (
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/resp"
)

// lookaheadBytes is how much of a pipeline preloadScripts reads: some 30 calls of EVALSHA, which is
// about as many as one turn runs.
const lookaheadBytes = 4 << 10

// preloadScripts fetches the memory of the keys of the scripts at the start of data. Scripts run one
// by one, so each would wait for its own cache misses, which a batch overlaps. This changes neither
// keys nor input, and a command that is taken for a script by mistake does no harm.
func (l *loop) preloadScripts(c *conn, data []byte) {
	data = data[:min(len(data), lookaheadBytes)]
	parser, shards := resp.Parser{Limits: c.parser.Limits}, l.server.shards
	if !l.shard.TryLock() {
		return
	}
	defer l.shard.Unlock()
	e := l.shard.Engine()
	defer e.Preload()
	// The parser unquotes an inline command in place, and goes on after an empty one. It sees neither.
	for len(data) > 1 && data[0] == '*' && '1' <= data[1] && data[1] <= '9' {
		words, n, err := parser.Next(data, l.words)
		if err != nil || len(words) < 3 {
			return
		}
		keys, _, err := splitKeys(words[2:])
		if err != nil {
			return
		}
		for _, name := range keys {
			if key := shards.Key(c.db, name); shards.OfHash(key.Hash) == l.index {
				e.Announce(&key)
			}
		}
		data = data[n:]
	}
}

// preloadQueued does the same for the next decisions of a transaction, whose shards the loop holds.
func (l *loop) preloadQueued(c *conn, commands []queuedCommand) {
	shards := l.server.shards
	for _, queued := range commands[:min(len(commands), keyspace.PreloadKeys)] {
		if queued.command.decide != nil {
			key := shards.Key(c.db, queued.words[1])
			shards.EngineOf(key).Announce(&key)
		}
	}
	for shard, held := range l.holds {
		if held {
			shards.At(shard).Engine().Preload()
		}
	}
}
