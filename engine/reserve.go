package engine

import "github.com/cellserver/cellserver/keyspace"

// Reserve makes room in a database for new TATs and for new strings whose keys have these hashes. It
// is for a load: see keyspace.Table.Reserve.
func (e *Engine) Reserve(db int, tats, strings []uint64) {
	e.databases[db].Reserve(tats)
	if len(strings) == 0 {
		return
	}
	if e.strings[db] == nil {
		e.strings[db] = keyspace.NewStrings(e.hasher.Sum)
		e.TellReclaimed(e.reclaimed)
	}
	e.strings[db].Reserve(strings)
}
