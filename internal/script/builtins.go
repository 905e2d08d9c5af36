package script

import (
	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// This file finds globals and library functions while a script is compiled. No script can change them, so code has
// them as constants, and looks up neither "redis" nor "call" when it runs.

// builtins are what the code generator needs of a sandbox. They never change, so any goroutine may read them.
type builtins struct {
	globals *lua.LTable                 // the real one
	content map[*lua.LTable]*lua.LTable // of frozen tables

	// No script sees these functions, but code calls them.
	concat   *lua.LFunction                // the operator ..
	newTable *lua.LFunction                // lends a table for a constructor
	unheard  map[lua.LValue]*lua.LFunction // stand in for functions whose results are not used
}

// builtin returns the function or table that an expression names, such as tonumber or math.max, or else nil.
func (f *funcState) builtin(e ast.Expr) lua.LValue {
	var v lua.LValue
	switch e := e.(type) {
	case *ast.IdentExpr:
		if f.visible[e.Value] == nil {
			v = f.builtins.globals.RawGetString(e.Value)
		}
	case *ast.AttrGetExpr:
		name, isNamed := e.Key.(*ast.StringExpr)
		if _, isVariable := e.Object.(*ast.IdentExpr); !isNamed || !isVariable {
			return nil
		}
		library, _ := f.builtin(e.Object).(*lua.LTable)
		if content, isFrozen := f.builtins.content[library]; isFrozen {
			v = content.RawGetString(name.Value)
		}
	}
	switch v.(type) {
	case *lua.LFunction, *lua.LTable:
		return v
	}
	return nil
}

// lendTable is the function behind a constructor that is empty or names fields. Its argument is the room for those.
func (s *sandbox) lendTable(L *lua.LState) int {
	L.Push(s.table(0, int(L.Get(1).(lua.LNumber))))
	return 1
}
