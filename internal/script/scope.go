package script

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// This file has the registers and variables of a function. Registers are used as a stack: locals
// in the order of their declaration, then the temporary values of the present statement. The
// machine relies on that, for a call and ... clear all registers above their results.

// A variable is a local variable of some function.
type variable struct {
	name     string
	owner    *funcState
	register int
	captured bool      // by a closure, in the code so far
	shadowed *variable // what the name means after the end of the scope
}

// A loop is what break needs to know.
type loop struct {
	locals int   // how many are in scope outside of it
	breaks []int // jumps to its end
}

// reserve takes the next n registers and returns the first.
func (f *funcState) reserve(n int) int {
	first := f.free
	if f.free += n; f.free > maxFrameRegisters {
		f.fail("function or expression too complex")
	}
	f.proto.NumUsedRegisters = max(f.proto.NumUsedRegisters, uint8(f.free))
	return first
}

// declare makes locals of the registers that follow the last local. They must be reserved.
func (f *funcState) declare(names ...string) {
	for _, name := range names {
		if len(f.locals) == maxLocals {
			f.fail("too many local variables")
		}
		v := &variable{name: name, owner: f, register: len(f.locals), shadowed: f.visible[name]}
		f.locals, f.visible[name] = append(f.locals, v), v
	}
}

// forget ends the scope of all locals but the first n.
func (f *funcState) forget(n int) {
	for _, v := range slices.Backward(f.locals[n:]) {
		f.visible[v.name] = v.shadowed
	}
	f.locals, f.free = f.locals[:n], n
}

// capturedFrom tells whether a closure uses any local but the first n.
func (f *funcState) capturedFrom(n int) bool {
	return slices.ContainsFunc(f.locals[n:], func(v *variable) bool { return v.captured })
}

// closeFrom detaches all locals but the first n from their registers, if closures use them. Each
// way out of a scope needs that, except for return, where the machine does it.
func (f *funcState) closeFrom(n int) {
	if f.capturedFrom(n) {
		f.emit(f.line, lua.OP_CLOSE, n, 0, 0)
	}
}

// upvalue returns the index by which this function reaches a variable of an enclosing one.
func (f *funcState) upvalue(v *variable) int {
	if index := slices.Index(f.upvalues, v); index >= 0 {
		return index
	}
	if len(f.upvalues) == maxUpvalues {
		f.fail("too many upvalues")
	}
	v.captured = true
	f.upvalues = append(f.upvalues, v)
	return len(f.upvalues) - 1
}
