package engine

// Bytes returns how much of the system's memory the tables hold. It takes well under a microsecond, so callers may use it
// freely.
func (e *Engine) Bytes() int {
	total := e.recent.Bytes()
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
//
// Under KeepLongLimits, both spare all but the short keys.
func (e *Engine) SparedBytes() (byEvict, byEvictExpiring int) {
	if e.keepsLong {
		kept := e.keptBytes()
		return kept, kept
	}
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

func (e *Engine) keptBytes() (kept int) {
	for db, table := range e.databases {
		kept += table.UnmarkedBytes() + e.indexes[db].bytes()
		if e.strings[db] != nil {
			kept += e.strings[db].UnmarkedBytes()
		}
	}
	return kept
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

// An Order determines which keys Evict removes first.
type Order int

const (
	// ByShares removes keys of a limit that has more than its share, which have spent little and were not
	// used lately: see package eviction. Some steps only look, and free nothing.
	ByShares Order = iota
	// AtRandom removes any keys. Under KeepLongLimits it is the same as ByShares.
	AtRandom
)

// evictionCursor is where the next step of Evict continues with AtRandom.
type evictionCursor struct {
	db      int
	strings bool // the cursor is in the database's second table
	cursor  uint64
}

// evictedSegments is the most segments that a step of Evict looks at. It can nearly always free memory in the first.
const evictedSegments = 64

// Evict removes live keys to free their memory. It does one step: it removes at most some hundred keys, and takes about as long
// as an insertion that rebuilds a part of the table. It returns by how much UsedBytes has dropped, and whether there are keys
// left. To free more, call it again, as often as a pass has time for. Each removal is an effect, like one by Delete.
//
// Keys that hold permits are never removed, and do not count as left.
func (e *Engine) Evict(order Order) (freedBytes int, more bool) {
	return e.evict(order, false)
}

// EvictExpiring is Evict among the keys that have an expiry.
func (e *Engine) EvictExpiring(order Order) (freedBytes int, more bool) {
	return e.evict(order, true)
}

func (e *Engine) evict(order Order, expiringOnly bool) (freedBytes int, more bool) {
	if order == ByShares || e.keepsLong {
		freedBytes = e.evictAlone(expiringOnly)
	} else {
		e.choice = choice{}
		freedBytes = e.evictAtRandom(expiringOnly)
	}
	return freedBytes, e.hasEvictable(expiringOnly)
}

func (e *Engine) hasEvictable(expiringOnly bool) bool {
	for db := range e.databases {
		if tats, strings := e.evictable(db, expiringOnly); tats || strings {
			return true
		}
	}
	return false
}

func (e *Engine) evictAtRandom(expiringOnly bool) (freedBytes int) {
	at := &e.eviction
	for range evictedSegments {
		tats, strings := e.evictable(at.db, expiringOnly)
		cursor, evicted, looked := at.cursor, e.evictedFrom(at.db, at.strings), false
		at.cursor = 0
		switch {
		case !at.strings && tats: // it frees nothing only in an empty segment
			at.cursor, freedBytes = e.databases[at.db].Evict(cursor, e.now, evicted)
		case at.strings && strings:
			at.cursor, freedBytes = e.strings[at.db].Evict(cursor, e.stringClock(), expiringOnly, evicted)
			looked = true
		}
		if at.cursor == 0 {
			at.nextTable(strings)
		}
		if freedBytes > 0 || looked {
			break
		}
	}
	return freedBytes
}

// evictable reports which tables of a database have entries that may be evicted.
func (e *Engine) evictable(db int, expiringOnly bool) (tats, strings bool) {
	s := e.strings[db]
	if e.keepsLong {
		return e.databases[db].HasMarked(), s != nil && s.HasMarked()
	}
	return e.databases[db].Len() > 0, s != nil && s.SparedBytes(expiringOnly) < s.UsedBytes()
}

// nextTable goes on to the database's strings, if it has any to evict, or to the next database.
func (at *evictionCursor) nextTable(hasStrings bool) {
	if at.strings = !at.strings && hasStrings; at.strings {
		return
	}
	at.db = (at.db + 1) % Databases
}
