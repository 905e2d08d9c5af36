package script

import (
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// This file has the tables that one run after the other uses. A new table with a named field takes five allocations,
// and as long as 30 instructions. A run can't tell a lent table from a new one, and nothing outlives a run that
// could still use it.

const (
	// maxLent is the number of tables that a run is lent.
	maxLent = 16
	// keptElements is the longest array that a table keeps for the next run: the machine makes none shorter than 32.
	keptElements = 32
	// keptFields is the most named fields whose memory a table keeps: a Go map is quick to clear up to this size.
	keptFields = 8
)

// tableParts is lua.LTable with the fields that it does not export. TestTableParts compares the two.
type tableParts struct {
	Metatable lua.LValue
	array     []lua.LValue
	dict      map[lua.LValue]lua.LValue
	strdict   map[string]lua.LValue
	keys      []lua.LValue // of both maps, in the order of next
	k2i       map[lua.LValue]int
}

func partsOf(t *lua.LTable) *tableParts { return (*tableParts)(unsafe.Pointer(t)) }

// empty makes a table as good as new, and keeps its memory if that is little.
func (t *tableParts) empty() {
	if cap(t.array) > keptElements || len(t.keys) > keptFields || t.dict != nil {
		*t = tableParts{}
	}
	if len(t.keys) > 0 {
		clear(t.strdict)
		clear(t.k2i)
		clear(t.keys)
	}
	clear(t.array[:cap(t.array)]) // table.remove leaves values behind the end
	t.Metatable, t.array, t.keys = lua.LNil, t.array[:0], t.keys[:0]
}

// reserve makes room in an empty table. The machine would make it for 32 elements or fields, when it needs one.
func (t *tableParts) reserve(elements, fields int) {
	if cap(t.array) < elements {
		t.array = make([]lua.LValue, 0, elements)
	}
	if t.strdict == nil && fields > 0 {
		t.strdict = make(map[string]lua.LValue, fields)
	}
}

// A lender has the tables that runs are lent.
type lender struct {
	tables [maxLent]*lua.LTable // nil: not made yet
	lent   int                  // so many of them, in this run
}

// table returns an empty table with room for some elements and named fields.
func (l *lender) table(elements, fields int) *lua.LTable {
	var t *lua.LTable
	if l.lent < maxLent {
		if l.tables[l.lent] == nil {
			l.tables[l.lent] = &lua.LTable{Metatable: lua.LNil}
		}
		t = l.tables[l.lent]
		l.lent++
		fields = max(fields, 1) // its map is made once, and so may as well be small
	} else {
		t = &lua.LTable{Metatable: lua.LNil}
	}
	partsOf(t).reserve(elements, fields)
	return t
}

// takeBack ends a run's use of the tables, and lets go of what was in them.
func (l *lender) takeBack() {
	for _, t := range l.tables[:l.lent] {
		partsOf(t).empty()
	}
	l.lent = 0
}
