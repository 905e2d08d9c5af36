package engine

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// Bytes returns how much of the system's memory the tables hold. It takes well under a microsecond, so callers may use it
// freely.
func (e *Engine) Bytes() int {
	total := 0
	for db, table := range e.databases {
		total += table.Bytes() + e.indexes[db].bytes()
		if e.strings[db] != nil {
			total += e.strings[db].Bytes()
		}
	}
	return total
}

// UsedBytes returns how much of Bytes the entries use. Compare a memory limit with this: it drops as soon as Evict returns. The
// rest of Bytes is a reserve of 1 or 2 MiB for each database in use, and memory that Sweep gives back within seconds.
func (e *Engine) UsedBytes() int {
	total := 0
	for db, table := range e.databases {
		total += table.UsedBytes() + e.indexes[db].bytes()
		if e.strings[db] != nil {
			total += e.strings[db].UsedBytes()
		}
	}
	return total
}

// SparedBytes estimates how much of UsedBytes belongs to the keys that Evict spares, which hold
// permits, assignments or open tickets, and to those that EvictExpiring spares, which also are the keys
// without an expiry. Each is less than UsedBytes as long as that method has a key to remove.
func (e *Engine) SparedBytes() (byEvict, byEvictExpiring int) {
	for db, strings := range e.strings {
		indexBytes := e.indexes[db].bytes()
		byEvict, byEvictExpiring = byEvict+indexBytes, byEvictExpiring+indexBytes
		if strings != nil {
			byEvict += strings.SparedBytes(false)
			byEvictExpiring += strings.SparedBytes(true)
		}
	}
	return byEvict, byEvictExpiring
}

// LastingBytes estimates how much of UsedBytes belongs to keys without an expiry, except assignments.
func (e *Engine) LastingBytes() int {
	byEvict, byEvictExpiring := e.SparedBytes()
	return byEvictExpiring - byEvict
}

// Pack lowers UsedBytes by the space that deleted and swept keys have left, and loses no key. It is
// for a caller who is short of memory: otherwise new keys reuse that space. It does one step, which
// takes as long as one of Evict at most. It returns false, at once, if there was nothing to do.
func (e *Engine) Pack() (worked bool) {
	for range 2 * Databases {
		db, isStrings := e.packedTable/2, e.packedTable%2 == 1
		e.packedTable = (e.packedTable + 1) % (2 * Databases) // or removals in one could starve the others
		switch table, strings := e.databases[db], e.strings[db]; {
		case !isStrings && table.CanPack():
			table.Pack()
			return true
		case isStrings && strings != nil && strings.CanPack():
			strings.Pack()
			return true
		}
	}
	return false
}

// eviction is where the next step of Evict continues.
type eviction struct {
	db      int
	strings bool // the cursor is in the database's second table
	cursor  uint64
	aging   keyspace.Aging // of all databases together
}

// markUse records a decision on a key that had an entry before it. A caller that is being refused
// gains the most from an eviction, so its key is kept the longest.
func markUse(entry keyspace.Entry, decision *gcra.Decision) {
	use := keyspace.Reused
	if decision.Limited {
		use = keyspace.Favored
	}
	if entry.Exists() {
		entry.Mark(use)
	}
}

// evictedSegments is the most segments that a step of Evict looks at. It can nearly always free memory in the first.
const evictedSegments = 64

// Evict removes live keys to free their memory. It does one step: it removes at most some hundred keys, and takes about as long
// as an insertion that rebuilds a part of the table. It returns by how much UsedBytes has dropped, and whether there are keys
// left. To free more, call it again, as often as a pass has time for. Each removal is an effect, like one by Delete.
//
// keyspace.SmallestFirst removes the keys whose buckets will be full soonest. keyspace.StaleOnly
// does that among the keys that were used once or not lately; a step that finds none only ages
// keys and frees nothing. keyspace.Shuffled removes any keys.
//
// Keys that hold permits are never removed, and do not count as left.
func (e *Engine) Evict(order keyspace.Order) (freedBytes int, more bool) {
	return e.evict(order, false)
}

// EvictExpiring is Evict among the keys that have an expiry.
func (e *Engine) EvictExpiring(order keyspace.Order) (freedBytes int, more bool) {
	return e.evict(order, true)
}

func (e *Engine) evict(order keyspace.Order, expiringOnly bool) (freedBytes int, more bool) {
	at := &e.eviction
	for range evictedSegments {
		tats, strings := e.evictable(at.db, expiringOnly)
		cursor, ages, looked := at.cursor, order == keyspace.StaleOnly, true
		at.cursor = 0
		switch {
		case !at.strings && tats:
			table := e.databases[at.db]
			if at.cursor, freedBytes = table.EvictEntries(cursor, e.now, order, e.evictedTAT); ages {
				table.Age(cursor, &at.aging)
			}
			looked = ages // otherwise it frees nothing only in an empty segment
		case at.strings && strings:
			table := e.strings[at.db]
			if at.cursor, freedBytes = table.EvictEntries(cursor, e.stringClock(), order, expiringOnly, e.evictedString); ages {
				table.Age(cursor, expiringOnly, &at.aging)
			}
		default:
			looked = false
		}
		if at.cursor == 0 {
			at.nextTable(strings)
		}
		if freedBytes > 0 || looked {
			break
		}
	}
	for db := range e.databases {
		if tats, strings := e.evictable(db, expiringOnly); tats || strings {
			return freedBytes, true
		}
	}
	return freedBytes, false
}

// evictable reports which tables of a database have entries that may be evicted.
func (e *Engine) evictable(db int, expiringOnly bool) (tats, strings bool) {
	s := e.strings[db]
	return e.databases[db].Len() > 0, s != nil && s.SparedBytes(expiringOnly) < s.UsedBytes()
}

// nextTable goes on to the database's strings, if it has any to evict, or to the next database.
func (at *eviction) nextTable(hasStrings bool) {
	if at.strings = !at.strings && hasStrings; at.strings {
		return
	}
	if at.db = (at.db + 1) % Databases; at.db == 0 {
		at.aging.NextRound()
	}
}

// budgetMillis is how long a key must have left to count as a budget. A table cannot tell a month's
// window from a bucket or a ban, but the time that is left shows what a caller gains by the eviction.
const budgetMillis = 3600 * 1000

func (e *Engine) evictedTAT(hash uint64, key []byte, tatNanos int64) {
	e.sampleSettled(&Key{DB: e.eviction.db, Hash: hash, Bytes: key}, tatNanos, 0)
	e.evictedString(hash, key, tatNanos/nanosPerMilli)
}

func (e *Engine) evictedString(hash uint64, key []byte, expiryMillis int64) {
	if expiryMillis-e.now/nanosPerMilli > budgetMillis && !slot.IsTicket(key) {
		e.stats.EvictedBudgets++
	}
	e.evicted(&Key{DB: e.eviction.db, Hash: hash, Bytes: key})
}

func (e *Engine) evicted(key *Key) {
	e.stats.Evicted++
	e.deleted(key)
}
