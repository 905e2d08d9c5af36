package script

import (
	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// This file generates the code of expressions. Those that jump are in conditions.go.

var arithmeticOpcodes = map[string]int{
	"+": lua.OP_ADD, "-": lua.OP_SUB, "*": lua.OP_MUL, "/": lua.OP_DIV, "^": lua.OP_POW,
}

// expression puts one value into a register, which is a local's or the first free one. A local is
// written only when all of the expression is evaluated. The same registers are free afterwards.
func (f *funcState) expression(e ast.Expr, to int) {
	line, free := e.Line(), f.free
	if v := f.builtin(e); v != nil {
		f.emitBx(line, lua.OP_LOADK, to, f.constant(v))
		return
	}
	switch e := e.(type) {
	case *ast.NilExpr:
		f.emit(line, lua.OP_LOADNIL, to, to, 0)
	case *ast.FalseExpr:
		f.emit(line, lua.OP_LOADBOOL, to, 0, 0)
	case *ast.TrueExpr:
		f.emit(line, lua.OP_LOADBOOL, to, 1, 0)
	case *numeral, *ast.StringExpr:
		f.emitBx(line, lua.OP_LOADK, to, f.constant(literal(e)))
	case *ast.IdentExpr:
		f.variable(line, e.Value, to)
	case *ast.AttrGetExpr:
		op := lua.OP_GETTABLE
		if _, ok := e.Key.(*ast.StringExpr); ok {
			op = lua.OP_GETTABLEKS
		}
		f.emit(line, op, to, f.register(e.Object), f.operand(e.Key))
	case *ast.FunctionExpr:
		f.closure(e, to)
	case *ast.TableExpr:
		f.move(line, to, f.pushTable(e))
	case *ast.FuncCallExpr, *ast.Comma3Expr:
		f.pushMultiple(e, 1)
		f.move(line, to, free)
	case *ast.ArithmeticOpExpr:
		f.arithmetic(e, to)
	case *ast.UnaryMinusOpExpr:
		f.emit(line, lua.OP_UNM, to, f.register(e.Expr), 0)
	case *ast.UnaryNotOpExpr:
		f.emit(line, lua.OP_NOT, to, f.register(e.Expr), 0)
	case *ast.UnaryLenOpExpr:
		f.pushConstant(line, lengthFunction)
		f.push(e.Expr)
		f.callOperator(line, free, to)
	case *ast.StringConcatOpExpr:
		f.pushConstant(line, f.builtins.concat)
		for operand := range concatOperands(e) {
			f.push(*operand)
		}
		f.callOperator(line, free, to)
	case *ast.RelationalOpExpr:
		f.comparisonValue(e, to)
	case *ast.LogicalOpExpr:
		f.logicalValue(e, to)
	default:
		panic("unknown expression")
	}
	f.free = free
}

// literal is the value of a number or a string, and nil for other expressions.
func literal(e ast.Expr) lua.LValue {
	switch e := e.(type) {
	case *numeral:
		return e.value
	case *ast.StringExpr:
		return lua.LString(e.Value)
	}
	return nil
}

func (f *funcState) variable(line int, name string, to int) {
	switch v := f.visible[name]; {
	case v == nil:
		f.emitBx(line, lua.OP_GETGLOBAL, to, f.constant(lua.LString(name)))
	case v.owner == f:
		f.move(line, to, v.register)
	default:
		f.emit(line, lua.OP_GETUPVAL, to, f.upvalue(v), 0)
	}
}

// local returns the register of an expression that is a local of this function.
func (f *funcState) local(e ast.Expr) (register int, ok bool) {
	if name, ok := e.(*ast.IdentExpr); ok {
		if v := f.visible[name.Value]; v != nil && v.owner == f {
			return v.register, true
		}
	}
	return 0, false
}

// push puts one value into the first free register, reserves that and returns it.
func (f *funcState) push(e ast.Expr) int {
	f.expression(e, f.free)
	return f.reserve(1)
}

func (f *funcState) pushConstant(line int, v lua.LValue) int {
	f.emitBx(line, lua.OP_LOADK, f.free, f.constant(v))
	return f.reserve(1)
}

// register is push, except that a local stays where it is. So in a+g() the value of a is read after
// the call, as in Lua 5.1.
func (f *funcState) register(e ast.Expr) int {
	if register, isLocal := f.local(e); isLocal {
		return register
	}
	return f.push(e)
}

// operand is register for a B or C that may also name a constant.
func (f *funcState) operand(e ast.Expr) int {
	if v := literal(e); v != nil {
		if index := f.constant(v); index < constantBit {
			return index | constantBit
		}
	}
	return f.register(e)
}

func (f *funcState) arithmetic(e *ast.ArithmeticOpExpr, to int) {
	if op, ok := arithmeticOpcodes[e.Operator]; ok {
		f.emit(e.Line(), op, to, f.operand(e.Lhs), f.operand(e.Rhs))
		return
	}
	base := f.pushConstant(e.Line(), moduloFunction)
	if register, isLocal := f.local(e.Lhs); isLocal { // read last, as by the other operators
		f.reserve(1)
		f.push(e.Rhs)
		f.move(e.Line(), base+1, register)
	} else {
		f.push(e.Lhs)
		f.push(e.Rhs)
	}
	f.callOperator(e.Line(), base, to)
}

// callOperator calls the function in base with all values above it, for one result.
func (f *funcState) callOperator(line, base, to int) {
	f.emit(line, lua.OP_CALL, base, f.free-base, 2)
	f.move(line, to, base)
}

// isMultiple tells whether an expression gives all of its values at the end of a list.
func isMultiple(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		return !e.AdjustRet
	case *ast.Comma3Expr:
		return !e.AdjustRet
	}
	return false
}

// pushMultiple pushes n values of a call or of ..., or all of them for lua.MultRet. Those end at
// the top of the machine's stack and are not reserved: the next instruction must take them.
func (f *funcState) pushMultiple(e ast.Expr, n int) {
	if call, ok := e.(*ast.FuncCallExpr); ok {
		f.call(call, lua.OP_CALL, n)
	} else {
		if f.proto.IsVarArg == 0 {
			panic(codeError{e.Line(), "cannot use '...' outside a vararg function"})
		}
		f.proto.IsVarArg &^= lua.VarArgNeedsArg
		f.emit(e.Line(), lua.OP_VARARG, f.free, n+1, 0)
	}
	f.reserve(max(n, 0))
}

// pushAll pushes the values of a list and returns their number, or lua.MultRet if that varies.
func (f *funcState) pushAll(list []ast.Expr) int {
	for i, e := range list {
		if i == len(list)-1 && isMultiple(e) {
			f.pushMultiple(e, lua.MultRet)
			return lua.MultRet
		}
		f.push(e)
	}
	return len(list)
}

// pushExactly evaluates all of a list and leaves n values, padded with nil.
func (f *funcState) pushExactly(list []ast.Expr, n int) {
	end := f.free + n
	for i, e := range list {
		if i == len(list)-1 && isMultiple(e) {
			f.pushMultiple(e, max(end-f.free, 0))
		} else {
			f.push(e)
		}
		f.free = min(f.free, end)
	}
	if f.free < end {
		f.emit(f.line, lua.OP_LOADNIL, f.reserve(end-f.free), end-1, 0)
	}
}

// call leaves its results from the first free register on, and does not reserve them.
func (f *funcState) call(e *ast.FuncCallExpr, op, results int) {
	base := f.free
	if unheard := f.builtins.unheard[f.builtin(e.Func)]; unheard != nil && results == 0 {
		f.pushConstant(e.Line(), unheard)
	} else if e.Func != nil {
		f.push(e.Func)
	} else {
		receiver := f.register(e.Receiver)
		f.emit(e.Line(), lua.OP_SELF, base, receiver, f.operand(&ast.StringExpr{Value: e.Method}))
		f.free = base
		f.reserve(2)
	}
	size := 0 // up to the top of the stack
	if f.pushAll(e.Args) != lua.MultRet {
		size = f.free - base
	}
	f.emit(e.Line(), op, base, size, results+1)
	f.free = base
}

// pushTable evaluates a constructor. Fields with a key are set at once. The others gather in
// registers and are set in batches of lua.FieldsPerFlush.
func (f *funcState) pushTable(e *ast.TableExpr) int {
	table := f.pushEmptyTable(e)
	elements, batches := 0, 0
	flush := func(n int) { // 0: up to the top of the stack
		if batches++; batches <= maxOperand {
			f.emit(e.Line(), lua.OP_SETLIST, table, n, batches)
		} else {
			f.emit(e.Line(), lua.OP_SETLIST, table, n, 0)
			f.emitWord(e.Line(), uint32(batches))
		}
		f.free = table + 1
	}
	for i, field := range e.Fields {
		switch free := f.free; {
		case field.Key != nil:
			f.emit(field.Key.Line(), setOpcode(field.Key), table, f.operand(field.Key), f.operand(field.Value))
			f.free = free
		case i == len(e.Fields)-1 && isMultiple(field.Value):
			f.pushMultiple(field.Value, lua.MultRet)
			flush(0)
		default:
			f.push(field.Value)
			if elements++; elements%lua.FieldsPerFlush == 0 {
				flush(lua.FieldsPerFlush)
			}
		}
	}
	if pending := f.free - table - 1; pending > 0 {
		flush(pending)
	}
	return table
}

// pushEmptyTable begins a constructor. The machine makes a plain list sooner than a call could lend one, and a
// loop would soon have used up the tables to lend.
func (f *funcState) pushEmptyTable(e *ast.TableExpr) int {
	keyed := 0
	for _, field := range e.Fields {
		if field.Key != nil {
			keyed++
		}
	}
	table := f.free
	if isList := keyed == 0 && len(e.Fields) > 0; isList || f.loop != nil {
		f.emit(e.Line(), lua.OP_NEWTABLE, table, min(len(e.Fields)-keyed, maxOperand), min(keyed, maxOperand))
	} else {
		f.pushConstant(e.Line(), f.builtins.newTable)
		f.pushConstant(e.Line(), lua.LNumber(min(keyed, maxOperand)))
		f.callOperator(e.Line(), table, table)
	}
	f.free = table
	return f.reserve(1)
}
