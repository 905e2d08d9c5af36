package engine

import (
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/keyspace"
)

// Bytes returns how much of the system's memory the tables hold. It takes well under a microsecond, so callers may use it
// freely.
func (e *Engine) Bytes() int {
	total := 0
	for _, table := range e.databases {
		total += table.Bytes()
	}
	return total
}

// UsedBytes returns how much of Bytes the entries use. Compare a memory limit with this: it drops as soon as Evict returns. The
// rest of Bytes is a reserve of 1 or 2 MiB for each database in use, and memory that Sweep gives back within seconds.
func (e *Engine) UsedBytes() int {
	total := 0
	for _, table := range e.databases {
		total += table.UsedBytes()
	}
	return total
}

// eviction is where the next step of Evict continues.
type eviction struct {
	db     int
	cursor uint64
	aging  keyspace.Aging // of all databases together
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
func (e *Engine) Evict(order keyspace.Order) (freedBytes int, more bool) {
	at := &e.eviction
	for range evictedSegments {
		table, cursor := e.databases[at.db], at.cursor
		ages := order == keyspace.StaleOnly && table.Len() > 0
		at.cursor = 0
		if table.Len() > 0 {
			at.cursor, freedBytes = table.Evict(cursor, e.now, order, e.evicted)
		}
		if ages {
			table.Age(cursor, &at.aging)
		}
		if at.cursor == 0 {
			if at.db = (at.db + 1) % Databases; at.db == 0 {
				at.aging.NextRound()
			}
		}
		if freedBytes > 0 || ages {
			break
		}
	}
	return freedBytes, slices.ContainsFunc(e.databases[:], func(table *keyspace.Table) bool { return table.Len() > 0 })
}

func (e *Engine) evicted(hash uint64, key []byte) {
	e.stats.Evicted++
	e.deleted(&Key{DB: e.eviction.db, Hash: hash, Bytes: key})
}
