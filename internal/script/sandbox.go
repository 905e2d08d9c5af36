package script

import (
	lua "github.com/yuin/gopher-lua"
)

// sandbox is a Lua state with read-only globals and libraries.
//
// The machine has no read-only tables. What scripts see instead are empty tables ("frozen"), whose metatable looks up in the
// real table and refuses writes: a write to a field that a table has itself would ask no metatable.
type sandbox struct {
	builtins
	lender

	L       *lua.LState
	env     *lua.LTable    // _G, frozen
	refuse  *lua.LFunction // their __newindex
	strings *lua.LTable    // metatable of strings, frozen
	null    *lua.LUserData // cjson.null
	step    *lua.LFunction // of ipairs
	missing *lua.LTable    // metatable of _G, frozen
	long    *lua.LTable    // metatable of long tables

	basic map[lua.LValue]*lua.LTable // metatables of the types that are no tables, by a value of each

	jsonArray *lua.LTable // metatable of decoded arrays, frozen: see jsonArrayMark

	protected   *lua.LFunction // calls what is to be protected
	protections []protection   // by how many are under way

	// What one run after the other uses: see reuse.go.
	main       *lua.LFunction // the script itself
	keys, argv *lua.LTable    // KEYS and ARGV
}

// protection is a thread on which protected calls run, one at a time.
type protection struct {
	thread *lua.LState
	caller *lua.LState // of the present call
}

// freeze returns a table through which content can be read and not be written.
func (s *sandbox) freeze(content *lua.LTable) *lua.LTable {
	meta := s.L.NewTable()
	meta.RawSetString("__index", content)
	meta.RawSetString("__newindex", s.refuse)
	frozen := s.L.CreateTable(0, 0)
	frozen.Metatable = meta
	s.content[frozen] = content
	return frozen
}

// real returns the table behind a frozen one, or the table itself.
func (s *sandbox) real(t *lua.LTable) *lua.LTable {
	if content, frozen := s.content[t]; frozen {
		return content
	}
	return t
}

func (s *sandbox) isFrozen(t *lua.LTable) bool {
	_, frozen := s.content[t]
	return frozen
}

// set sets a global variable.
func (s *sandbox) set(name string, v lua.LValue) { s.globals.RawSetString(name, v) }

// library makes a global table and returns what is behind it.
func (s *sandbox) library(name string, functions map[string]lua.LGFunction, constants map[string]lua.LValue) *lua.LTable {
	content := s.L.NewTable()
	s.setFunctions(content, functions)
	for key, v := range constants {
		content.RawSetString(key, v)
	}
	s.set(name, s.freeze(content))
	return content
}

func (s *sandbox) setFunctions(t *lua.LTable, functions map[string]lua.LGFunction) {
	for name, f := range functions {
		t.RawSetString(name, s.L.NewFunction(f))
	}
}

// renew is reset for a state that may be large or broken. It keeps only the libraries, which no script can change.
func (s *sandbox) renew(g *guard) {
	s.L, s.protections = newState(g), nil
	s.L.Env = s.env
	for v, meta := range s.basic {
		s.L.SetMetatable(v, meta)
	}
	s.reset()
}

// reset makes the state ready for the next run, whatever the script left on the stack or in coroutines.
func (s *sandbox) reset() {
	s.L.SetTop(0)
	s.main.Proto = nil
	s.takeBack()
	partsOf(s.keys).empty()
	partsOf(s.argv).empty()
	s.L.G.CurrentThread = s.L.G.MainThread
	for i := range s.protections {
		s.protections[i].caller = nil
	}
}
