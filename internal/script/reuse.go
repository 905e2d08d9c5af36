package script

import (
	lua "github.com/yuin/gopher-lua"
)

// This file has what one run after the other uses: most scripts are so short that making it anew was a third of the work. A run
// can't tell. Texts and numbers never change, and a lent table is as good as new: nothing outlives a run that could still use it.

const (
	// lentElements is the length of the lists that are lent; an answer of CL.THROTTLE has five elements.
	lentElements = 8
	// maxLent is the number of tables that a run is lent: KEYS, ARGV and the first replies.
	maxLent = 16
	// keptTextBytes is the longest word of a call whose text is kept for the next call.
	keptTextBytes = 64
	// maxSmallInteger is the largest integer whose value is made once and for all. The smallest is -1.
	maxSmallInteger = 1000
)

// A lentTable is a short list that each run gets empty.
type lentTable struct {
	table *lua.LTable
	blank lua.LTable // what the table was when it was new: empty, with an array for lentElements
}

// list returns an empty table for n elements.
func (s *sandbox) list(n int) *lua.LTable {
	if n > lentElements || s.lent == maxLent {
		return s.L.CreateTable(n, 0)
	}
	if s.lent == len(s.tables) {
		t := s.L.CreateTable(lentElements, 0)
		s.tables = append(s.tables, lentTable{t, *t})
	}
	s.lent++
	return s.tables[s.lent-1].table
}

// takeBack makes the lent tables as good as new, and lets go of what was in them.
func (s *sandbox) takeBack() {
	for i := range s.tables[:s.lent] {
		t := &s.tables[i]
		*t.table = t.blank
		t.table.RawSetInt(lentElements, lua.LNil) // which sets all elements before it to nil too
		*t.table = t.blank
	}
	s.lent = 0
}

// A callWords is KEYS or ARGV.
type callWords struct {
	name  string
	table *lua.LTable              // the global variable
	texts [lentElements]lua.LValue // of the last call, whose limit was probably the same
}

// text returns the i-th word as a string.
func (w *callWords) text(i int, word []byte) lua.LValue {
	if i >= len(w.texts) || len(word) > keptTextBytes {
		return lua.LString(word)
	}
	if text, ok := w.texts[i].(lua.LString); !ok || string(text) != string(word) {
		w.texts[i] = lua.LString(word)
	}
	return w.texts[i]
}

var smallIntegers = func() (values [maxSmallInteger + 2]lua.LValue) {
	for i := range values {
		values[i] = lua.LNumber(i - 1)
	}
	return values
}()

func integer(n int64) lua.LValue {
	if n >= -1 && n <= maxSmallInteger {
		return smallIntegers[n+1]
	}
	return lua.LNumber(n)
}
