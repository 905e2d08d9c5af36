package server

import "github.com/cellserver/cellserver/internal/engine"

// watchBytes is how many bytes a watched key uses besides its name: a Watch, and its entries in the engine's map and in the
// connection's two maps.
const watchBytes = 200

// newWatched returns an empty list for each shard, with room for its part of the given number of keys.
func newWatched(shards, keys int) []watchedKeys {
	watched := make([]watchedKeys, shards)
	for shard := range watched {
		watched[shard] = watchedKeys{make([]watchedKey, 0, keys/shards), make(map[*engine.Watch]struct{}, keys/shards), 0}
	}
	return watched
}

// watch makes a connection watch a key, if it does not already. The loop holds the key's shard.
func (l *loop) watch(c *conn, name []byte) {
	key := l.server.shards.Key(c.db, name)
	shard := l.server.shards.OfHash(key.Hash)
	e, keys := l.server.shards.At(shard).Engine(), &c.watched[shard]
	watch := e.Watch(key)
	if _, already := keys.known[watch]; already {
		e.Unwatch(watch)
		return
	}
	keys.known[watch] = struct{}{}
	keys.list = append(keys.list, watchedKey{watch, e.Glimpse(watch)})
	keys.bytes += len(name) + watchBytes
	c.charge(len(name) + watchBytes)
}

// unwatchHeld releases the connection's keys at once where they are few. The loop holds their shards.
func (l *loop) unwatchHeld(c *conn) {
	for shard, watched := range c.watched {
		if len(watched.list) <= pieceLength {
			for _, key := range watched.list {
				l.server.shards.At(shard).Engine().Unwatch(key.watch)
			}
			c.charge(-watched.bytes)
			c.watched[shard] = watchedKeys{}
		}
	}
}

// unwatch releases all keys that the connection watches. Each shard's own loop does that later, a piece at a time. Nothing
// waits for it, so unwatch may be called where no shard can be taken.
func (l *loop) unwatch(c *conn) {
	for shard, watched := range c.watched {
		if len(watched.list) > 0 {
			c.charge(-watched.bytes)
			l.server.loops[shard].post(&envelope{OnShard: true, Deliver: func(l *loop) {
				piece := inPieces(watched.list, pieceLength, func(key watchedKey) { l.shard.Engine().Unwatch(key.watch) })
				l.do(func() (more bool) {
					l.withOwnShard(func() { more = piece() })
					return more
				})
			}})
		}
	}
	c.watched = nil
}
