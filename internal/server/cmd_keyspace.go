package server

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/glob"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands on whole databases. They have no key that assigns them to a shard, so they run on the connection's
// loop, which takes the shards that it needs.

func keys(l *loop, s *session, args [][]byte, w *resp.Writer) {
	l.inSteps(args, w, &listing{walk: walk{db: s.db}, found: gathering{pool: &l.outputs}})
}

// listing is KEYS. It makes the same promise as SCAN: a key that exists from the first step to the last is listed exactly once.
type listing struct {
	walk
	found gathering
	count int
}

func (t *listing) step(l *loop, words [][]byte, _ *resp.Writer, until time.Duration) (done bool) {
	return t.walk.step(l, until, func(key []byte, _ engine.Value) {
		if glob.Match(words[1], key) {
			t.found.bulk(key)
			t.count++
		}
	})
}

func (t *listing) reply(w *resp.Writer) { w.Array(t.count) }

func (t *listing) gathered() *gathering { return &t.found }

// A walk visits the keys of a database on all shards, one shard after the other.
type walk struct {
	db, shard int
	cursor    uint64 // in the shard's table
}

// step continues until all keys are visited, in which case it returns true, or until the server's uptime reaches until.
func (t *walk) step(l *loop, until time.Duration, visit func(key []byte, v engine.Value)) (done bool) {
	for shards := len(l.server.loops); t.shard < shards; {
		stop := false
		l.exclusively([]int{t.shard}, func() {
			for next := true; next && !stop; next = t.cursor != 0 {
				t.cursor = l.server.shards.At(t.shard).Engine().ScanSegmentValues(t.db, t.cursor, visit)
				stop = l.server.clock.Uptime() >= until
			}
		})
		if t.cursor == 0 {
			t.shard++
		}
		if stop {
			break
		}
	}
	return t.shard == len(l.server.loops)
}

func dbSize(l *loop, s *session, _ [][]byte, w *resp.Writer) {
	total := 0
	l.exclusively(l.server.shards.All(), func() { total = l.server.shards.Len(s.db) })
	w.Int(int64(total))
}

func flushDB(l *loop, s *session, args [][]byte, w *resp.Writer) {
	flush(l, args, w, func() {
		l.logDatabaseChange(fmt.Sprint("FLUSHDB of database ", s.db), "removed", l.server.shards.Len(s.db))
		l.server.shards.Flush(s.db)
	})
}

func flushAll(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	flush(l, args, w, func() {
		keys := 0
		for db := range l.server.config().Databases {
			keys += l.server.shards.Len(db)
		}
		l.logDatabaseChange("FLUSHALL", "removed", keys)
		l.server.flushAll()
	})
}

// swapDB answers SWAPDB index index. Connections that have selected one of the two databases see the other's keys from then on.
func swapDB(l *loop, s *session, args [][]byte, w *resp.Writer) {
	if l.view != nil && !s.standalone {
		w.Error("ERR SWAPDB is not allowed in cluster mode")
		return
	}
	first, err := l.server.keys.ParseDB(args[1])
	if err != nil && err != argv.ErrDBIndex {
		w.Error("ERR invalid first DB index")
		return
	}
	second, err2 := l.server.keys.ParseDB(args[2])
	switch {
	case err2 != nil && err2 != argv.ErrDBIndex:
		w.Error("ERR invalid second DB index")
		return
	case err != nil || err2 != nil:
		w.Error(argv.ErrDBIndex.Error())
		return
	}
	if err := cmp.Or(l.checkSelect(s, first), l.checkSelect(s, second)); err != nil {
		w.Error(err.Error())
		return
	}
	l.changeAll(w, func() {
		shards := l.server.shards
		if first != second {
			l.logDatabaseChange(fmt.Sprint("SWAPDB ", first, second), "moved", shards.Len(first)+shards.Len(second))
		}
		shards.Swap(first, second)
	})
}

// changeAll answers a command that changes whole databases.
func (l *loop) changeAll(w *resp.Writer, change func()) {
	l.exclusively(l.server.shards.All(), func() {
		if l.server.refusesWrites() { // for the reason that call.refuseWrite has
			w.Error(errReadOnly.Error())
			return
		}
		change()
		w.OK()
	})
}

// flush answers FLUSHDB and FLUSHALL. ASYNC and SYNC are the same here, since neither takes time.
func flush(l *loop, args [][]byte, w *resp.Writer, empty func()) {
	if len(args) > 2 || len(args) == 2 && !argv.Is(args[1], "ASYNC") && !argv.Is(args[1], "SYNC") {
		w.Error(argv.ErrSyntax.Error())
		return
	}
	l.changeAll(w, empty)
}

// randomKey draws a shard in proportion to its number of keys, and then a key of that shard. If nearly all keys are dead, it
// looks at all of them.
func randomKey(l *loop, s *session, words [][]byte, w *resp.Writer) {
	var key []byte
	l.exclusively(l.server.shards.All(), func() { key = l.server.draw(s.db) })
	if key == nil {
		l.inSteps(words, w, &drawing{walk: walk{db: s.db}})
		return
	}
	w.Bulk(key)
}

// draw returns a live key of a database, or nil if it found none. The caller holds all shards.
func (s *Server) draw(db int) []byte {
	total := s.shards.Len(db)
	if total == 0 {
		return nil
	}
	at, shard := rand.IntN(total), 0
	for at >= s.shards.At(shard).Engine().Len(db) {
		at -= s.shards.At(shard).Engine().Len(db)
		shard++
	}
	// The shard drawn may hold only dead keys; then the others are tried in turn.
	for i := range s.shards.Count() {
		if drawn, found := s.shards.At((shard+i)%s.shards.Count()).Engine().Random(db, rand.Uint64); found {
			return bytes.Clone(drawn)
		}
	}
	return nil
}

// drawing is RANDOMKEY when nearly all keys are dead: it walks over all keys and picks each live one with equal probability.
type drawing struct {
	walk
	visited uint64
	key     []byte // nil: none yet
}

func (t *drawing) step(l *loop, _ [][]byte, _ *resp.Writer, until time.Duration) (done bool) {
	return t.walk.step(l, until, func(key []byte, _ engine.Value) {
		t.visited++
		if rand.Uint64N(t.visited) == 0 {
			t.key = append([]byte{}, key...)
		}
	})
}

func (t *drawing) reply(w *resp.Writer) {
	if t.key == nil {
		w.Null()
	} else {
		w.Bulk(t.key)
	}
}

func (t *drawing) gathered() *gathering { return nil }

// A SCAN cursor is the shard's number above the table's cursor, which takes tableCursorBits. Together they stay below 2^53,
// since clients in JavaScript hold cursors in doubles.
const tableCursorBits = 44

// scanOptions are the options of SCAN.
type scanOptions struct {
	count   int
	pattern []byte // nil: all
	nothing bool   // TYPE asks for a type that no key here has
}

// scanCountDefault is how many keys SCAN looks at by default, as in Redis. scanCountMax limits one call to a millisecond or
// two; Redis leaves that to the caller.
const (
	scanCountDefault = 10
	scanCountMax     = 10_000
)

func parseScanOptions(words [][]byte) (options scanOptions, err error) {
	options.count = scanCountDefault
	for i := 0; i < len(words); i += 2 {
		if i+1 == len(words) {
			return options, argv.ErrSyntax
		}
		value := words[i+1]
		switch {
		case argv.Is(words[i], "COUNT"):
			n, ok := resp.ParseRedisInt(value)
			if !ok {
				return options, argv.ErrNotInteger
			}
			if n < 1 {
				return options, argv.ErrSyntax
			}
			options.count = int(min(n, scanCountMax))
		case argv.Is(words[i], "MATCH"):
			options.pattern = value
		case argv.Is(words[i], "TYPE"):
			options.nothing = !argv.Is(value, "string")
		default:
			return options, argv.ErrSyntax
		}
	}
	return options, nil
}

// parseCursor reads a cursor as Redis does, with C's strtoul: the digits may have a sign, and an empty word is 0.
func parseCursor(word string) (cursor uint64, ok bool) {
	digits := strings.TrimPrefix(word, "+")
	negative := strings.HasPrefix(word, "-")
	if negative {
		digits = word[1:]
	}
	if word == "" {
		return 0, true
	}
	cursor, err := strconv.ParseUint(digits, 10, 64)
	if negative {
		cursor = -cursor
	}
	return cursor, err == nil
}

// scan answers SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]. It goes from shard to shard until it has looked at count
// keys.
func scan(l *loop, s *session, args [][]byte, w *resp.Writer) {
	cursor, ok := parseCursor(string(args[1]))
	if !ok {
		w.Error("ERR invalid cursor")
		return
	}
	options, err := parseScanOptions(args[2:])
	if err != nil {
		w.Error(err.Error())
		return
	}
	var found resp.Writer
	matched, looked := 0, 0
	shard, within := cursor>>tableCursorBits, cursor&(1<<tableCursorBits-1)
	shards := uint64(len(l.server.loops))
	if options.nothing {
		shard = shards
	}
	for shard < shards && looked < options.count {
		l.exclusively([]int{int(shard)}, func() {
			within = l.server.shards.At(int(shard)).Engine().ScanValues(s.db, within, options.count-looked, func(key []byte, _ engine.Value) {
				looked++
				if options.pattern == nil || glob.Match(options.pattern, key) {
					found.Bulk(key)
					matched++
				}
			})
		})
		if within == 0 {
			shard++
		}
		looked++ // so that a scan of dead keys ends too
	}
	cursor = 0
	if shard < shards {
		cursor = shard<<tableCursorBits | within
	}
	w.Array(2)
	w.BulkString(strconv.FormatUint(cursor, 10))
	w.Array(matched)
	w.Buf = append(w.Buf, found.Buf...)
}
