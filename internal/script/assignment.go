package script

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// A target is the left side of an assignment, with its table and key evaluated if it is a field.
type target struct {
	expr       ast.Expr
	table, key int // a register and an operand; -1 for a variable
}

// assign evaluates all targets, then all values, and then stores from right to left, as Lua 5.1
// does.
func (f *funcState) assign(left, right []ast.Expr) {
	if len(left) == 1 && len(right) == 1 {
		f.assignOne(left[0], right[0])
		return
	}
	if len(left) > maxFrameRegisters { // before the search of keepOldValue can take long
		f.fail("too many variables in assignment")
	}
	var targets []target
	for _, e := range left {
		if register, isLocal := f.local(e); isLocal {
			f.keepOldValue(targets, register)
		}
		targets = append(targets, f.target(e))
	}
	first := f.free
	f.pushExactly(right, len(left))
	for i, t := range slices.Backward(targets) {
		f.store(t, first+i)
	}
}

// assignOne needs no temporary register for a local, nor for a constant that goes into a field.
func (f *funcState) assignOne(left, right ast.Expr) {
	if register, isLocal := f.local(left); isLocal {
		f.expression(right, register)
	} else if t := f.target(left); t.table >= 0 {
		f.store(t, f.operand(right))
	} else {
		f.store(t, f.register(right))
	}
}

func (f *funcState) target(e ast.Expr) target {
	if field, ok := e.(*ast.AttrGetExpr); ok {
		return target{e, f.register(field.Object), f.operand(field.Key)}
	}
	return target{e, -1, -1}
}

// keepOldValue gives targets a copy of a local that is assigned before them: t[i], i = 1, 2.
func (f *funcState) keepOldValue(targets []target, local int) {
	saved := -1
	for i := range targets {
		for _, register := range []*int{&targets[i].table, &targets[i].key} {
			if *register != local {
				continue
			}
			if saved < 0 {
				saved = f.reserve(1)
				f.move(f.line, saved, local)
			}
			*register = saved
		}
	}
}

// store assigns a register to a target. To a field it can also assign a constant operand.
func (f *funcState) store(t target, value int) {
	switch e := t.expr.(type) {
	case *ast.AttrGetExpr:
		f.emit(e.Line(), setOpcode(e.Key), t.table, t.key, value)
	case *ast.IdentExpr:
		switch v := f.visible[e.Value]; {
		case v == nil:
			f.refuseGlobal(e.Line(), value)
		case v.owner == f:
			f.move(e.Line(), v.register, value)
		default:
			f.emit(e.Line(), lua.OP_SETUPVAL, value, f.upvalue(v), 0)
		}
	}
}

// refuseGlobal stands for an assignment to a global variable. Functions read the real table of
// globals, which saves two lookups each time, so no code may have the instruction SETGLOBAL. This
// assigns to a field of the frozen _G instead, which raises the same error for any key.
func (f *funcState) refuseGlobal(line, value int) {
	frozen := f.reserve(1)
	f.emitBx(line, lua.OP_GETGLOBAL, frozen, f.constant(lua.LString("_G")))
	f.emit(line, lua.OP_SETTABLE, frozen, frozen, value)
	f.free = frozen
}

// setOpcode is the instruction that sets a field: there is a faster one for keys that are strings.
func setOpcode(key ast.Expr) int {
	if _, ok := key.(*ast.StringExpr); ok {
		return lua.OP_SETTABLEKS
	}
	return lua.OP_SETTABLE
}
