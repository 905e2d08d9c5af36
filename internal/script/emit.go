package script

import (
	"reflect"
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// This file has the machine's instruction format: 6 bits of opcode, 8 of A, 9 of C and 9 of B, or
// 18 of Bx in place of C and B. gopher-lua's opcode.go says what each instruction does.

const (
	// maxOperand is the largest B or C.
	maxOperand = 1<<9 - 1
	// constantBit marks a B or C as the index of a constant instead of a register.
	constantBit = 1 << 8
	// maxBx is the largest Bx.
	maxBx = 1<<18 - 1
	// maxJump is how many instructions a jump may span. Bx holds the distance plus maxJump.
	maxJump = maxBx / 2
)

// A codeError is why a script that parses has no code. The code generator panics with it, and
// compile recovers.
type codeError struct {
	line int
	text string
}

// A funcState is a function whose code is being generated.
type funcState struct {
	proto     *lua.FunctionProto
	builtins  *builtins
	constants map[lua.LValue]int // their indexes in proto
	line      int                // of the present statement, for errors
	moves     int                // how many of the last instructions are moves

	// See scope.go.
	visible  map[string]*variable // shared by all functions of a script
	locals   []*variable          // in scope, by register
	upvalues []*variable
	free     int   // the first register that holds neither a local nor a temporary value
	loop     *loop // the innermost, or nil
}

func (f *funcState) fail(text string) { panic(codeError{f.line, text}) }

// here is the position of the next instruction.
func (f *funcState) here() int { return len(f.proto.Code) }

func (f *funcState) emitWord(line int, word uint32) {
	f.proto.Code = append(f.proto.Code, word)
	f.proto.DbgSourcePositions = append(f.proto.DbgSourcePositions, line)
	f.moves = 0
}

func (f *funcState) emitBx(line, op, a, bx int) {
	f.emitWord(line, uint32(op)<<26|uint32(a)<<18|uint32(bx))
}

func (f *funcState) emit(line, op, a, b, c int) { f.emitBx(line, op, a, c<<9|b) }

// move copies a register. The first of a run of moves becomes a MOVEN, which does them all in one
// step. The others stay as they are, so a jump may still land among them.
func (f *funcState) move(line, to, from int) {
	if to == from {
		return
	}
	earlier := f.moves
	f.emit(line, lua.OP_MOVE, to, from, 0)
	if earlier > maxOperand {
		earlier = 0
	}
	if earlier > 0 {
		const registers = 0xff<<18 | maxOperand
		first := &f.proto.Code[f.here()-1-earlier]
		*first = *first&registers | uint32(lua.OP_MOVEN)<<26 | uint32(earlier)<<9
	}
	f.moves = earlier + 1
}

// jump emits a jump whose target is set later, and returns its position.
func (f *funcState) jump(line int) int {
	f.emitBx(line, lua.OP_JMP, 0, 0)
	return f.here() - 1
}

// patch sets the target of jumps.
func (f *funcState) patch(target int, jumps ...int) {
	for _, at := range jumps {
		distance := target - (at + 1)
		if distance < -maxJump || distance > maxJump {
			f.fail("control structure too long")
		}
		f.proto.Code[at] |= uint32(distance + maxJump)
	}
}

// constant returns the index of a constant. As in Lua 5.1, 0 and -0 are the same constant: the one
// that a function uses first.
func (f *funcState) constant(v lua.LValue) int {
	index, known := f.constants[v]
	if !known {
		if index = len(f.proto.Constants); index > maxBx {
			f.fail("constant table overflow")
		}
		f.constants[v] = index
		f.proto.Constants = append(f.proto.Constants, v)
	}
	return index
}

// finish makes the code ready to run, and gives back the spare capacity of its lists.
func (f *funcState) finish() *lua.FunctionProto {
	p := f.proto
	p.Code, p.DbgSourcePositions = slices.Clone(p.Code), slices.Clone(p.DbgSourcePositions)
	p.Constants, p.FunctionPrototypes = slices.Clone(p.Constants), slices.Clone(p.FunctionPrototypes)
	p.NumUpvalues = uint8(len(f.upvalues))
	p.NumUsedRegisters++ // a tail call drops the last register of the function that it calls

	// The machine reads the names of globals and fields from a second list of the constants, which
	// it does not export. Should that field change, this panics for every script.
	names := make([]string, len(p.Constants))
	for i, v := range p.Constants {
		if text, ok := v.(lua.LString); ok {
			names[i] = string(text)
		}
	}
	field := reflect.ValueOf(p).Elem().FieldByName("stringConstants")
	reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(names))
	return p
}
