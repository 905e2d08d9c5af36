package script

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// This file generates the code of functions and statements. Between two statements no register
// holds a temporary value.

// generate makes the code of a syntax tree that the rewriter has passed. It panics with a codeError.
func generate(chunk []ast.Stmt, name string, builtins *builtins) *lua.FunctionProto {
	f := newFuncState(name, builtins, map[string]*variable{})
	f.proto.IsVarArg = lua.VarArgIsVarArg
	return f.body(chunk)
}

func newFuncState(name string, builtins *builtins, visible map[string]*variable) *funcState {
	return &funcState{
		proto:     &lua.FunctionProto{SourceName: name},
		builtins:  builtins,
		constants: map[lua.LValue]int{},
		visible:   visible,
		line:      1,
	}
}

func (f *funcState) body(statements []ast.Stmt) *lua.FunctionProto {
	f.statements(statements)
	f.emit(f.line, lua.OP_RETURN, 0, 1, 0)
	f.forget(0)
	return f.finish()
}

// closure puts a new function into a register.
func (f *funcState) closure(e *ast.FunctionExpr, to int) {
	inner := newFuncState(f.proto.SourceName, f.builtins, f.visible)
	inner.line = e.Line()
	inner.proto.LineDefined, inner.proto.LastLineDefined = e.Line(), e.LastLine()
	inner.declare(e.ParList.Names...)
	inner.proto.NumParameters = uint8(len(inner.locals))
	if e.ParList.HasVargs {
		// Lua 5.1 gives a function that does not use ... its extra arguments in the table arg.
		inner.proto.IsVarArg = lua.VarArgIsVarArg | lua.VarArgHasArg | lua.VarArgNeedsArg
		inner.declare("arg")
	}
	inner.reserve(len(inner.locals))
	f.proto.FunctionPrototypes = append(f.proto.FunctionPrototypes, inner.body(e.Stmts))

	f.emitBx(e.Line(), lua.OP_CLOSURE, to, len(f.proto.FunctionPrototypes)-1)
	for _, v := range inner.upvalues { // operands of CLOSURE in the form of instructions
		if v.owner == f {
			f.emit(e.Line(), lua.OP_MOVE, 0, v.register, 0)
		} else {
			f.emit(e.Line(), lua.OP_GETUPVAL, 0, f.upvalue(v), 0)
		}
	}
}

// block generates statements in a scope of their own, which begins with the named locals.
func (f *funcState) block(statements []ast.Stmt, names ...string) {
	outer := len(f.locals)
	f.reserve(len(names))
	f.declare(names...)
	f.statements(statements)
	f.closeFrom(outer)
	f.forget(outer)
}

func (f *funcState) statements(statements []ast.Stmt) {
	for _, s := range statements {
		f.line = s.Line()
		f.statement(s)
		f.free = len(f.locals)
	}
}

func (f *funcState) statement(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		f.assign(s.Lhs, s.Rhs)
	case *ast.LocalAssignStmt:
		f.localStatement(s)
	case *ast.FuncDefStmt:
		f.functionStatement(s)
	case *ast.FuncCallStmt:
		f.call(s.Expr.(*ast.FuncCallExpr), lua.OP_CALL, 0)
	case *ast.ReturnStmt:
		f.returnStatement(s)
	case *ast.DoBlockStmt:
		f.block(s.Stmts)
	case *ast.IfStmt:
		f.ifStatement(s)
	case *ast.WhileStmt:
		f.breakable(func() { f.whileLoop(s) })
	case *ast.RepeatStmt:
		f.breakable(func() { f.repeatLoop(s) })
	case *ast.NumberForStmt:
		f.breakable(func() { f.numericFor(s) })
	case *ast.GenericForStmt:
		f.breakable(func() { f.genericFor(s) })
	case *ast.BreakStmt:
		if f.loop == nil {
			f.fail("no loop to break")
		}
		f.closeFrom(f.loop.locals)
		f.loop.breaks = append(f.loop.breaks, f.jump(s.Line()))
	default:
		panic("unknown statement")
	}
}

func (f *funcState) localStatement(s *ast.LocalAssignStmt) {
	// Only "local function f" sees itself, not "local f = function". The parser makes the same
	// node of both, but gives a last line to the first alone.
	if s.LastLine() != 0 {
		register := f.reserve(1)
		f.declare(s.Names...)
		f.expression(s.Exprs[0], register)
		return
	}
	f.pushExactly(s.Exprs, len(s.Names))
	f.declare(s.Names...)
}

func (f *funcState) functionStatement(s *ast.FuncDefStmt) {
	name := s.Name.Func
	if name == nil { // a method
		name = &ast.AttrGetExpr{Object: s.Name.Receiver, Key: &ast.StringExpr{Value: s.Name.Method}}
		name.SetLine(s.Line())
		s.Func.ParList.Names = slices.Insert(s.Func.ParList.Names, 0, "self")
	}
	f.assign([]ast.Expr{name}, []ast.Expr{s.Func})
}

func (f *funcState) returnStatement(s *ast.ReturnStmt) {
	first := f.free
	if len(s.Exprs) == 1 {
		if call, ok := s.Exprs[0].(*ast.FuncCallExpr); ok && !call.AdjustRet {
			f.call(call, lua.OP_TAILCALL, lua.MultRet)
			f.emit(s.Line(), lua.OP_RETURN, first, 0, 0)
			return
		}
		if !isMultiple(s.Exprs[0]) {
			f.emit(s.Line(), lua.OP_RETURN, f.register(s.Exprs[0]), 2, 0)
			return
		}
	}
	f.emit(s.Line(), lua.OP_RETURN, first, f.pushAll(s.Exprs)+1, 0)
}

func (f *funcState) ifStatement(s *ast.IfStmt) {
	jumps := f.jumpIf(s.Condition, false)
	f.block(s.Then)
	if len(s.Else) > 0 {
		toEnd := f.jump(s.Line())
		f.patch(f.here(), jumps...)
		f.block(s.Else)
		jumps = []int{toEnd}
	}
	f.patch(f.here(), jumps...)
}

// breakable generates a loop. Its break statements, and its hidden locals, end behind it.
func (f *funcState) breakable(generateLoop func()) {
	outer := f.loop
	f.loop = &loop{locals: len(f.locals)}
	generateLoop()
	f.patch(f.here(), f.loop.breaks...)
	f.forget(f.loop.locals)
	f.loop = outer
}

func (f *funcState) whileLoop(s *ast.WhileStmt) {
	start := f.here()
	exits := f.jumpIf(s.Condition, false)
	f.block(s.Stmts)
	f.patch(start, f.jump(s.Line()))
	f.patch(f.here(), exits...)
}

// repeatLoop keeps the locals of the body in scope for the condition.
func (f *funcState) repeatLoop(s *ast.RepeatStmt) {
	start, outer := f.here(), len(f.locals)
	f.statements(s.Stmts)
	again := f.jumpIf(s.Condition, false)
	if !f.capturedFrom(outer) {
		f.patch(start, again...)
		return
	}
	f.closeFrom(outer)
	exit := f.jump(s.Line())
	f.patch(f.here(), again...)
	f.closeFrom(outer)
	f.patch(start, f.jump(s.Line()))
	f.patch(f.here(), exit)
}

func (f *funcState) numericFor(s *ast.NumberForStmt) {
	bounds := []ast.Expr{s.Init, s.Limit, s.Step}
	if s.Step == nil {
		bounds[2] = newNumeral(1, s)
	}
	base := f.free
	convert := slices.ContainsFunc(bounds, func(e ast.Expr) bool { return !isAlwaysNumber(e) })
	if convert {
		f.pushConstant(s.Line(), forBoundsFunction)
	}
	for _, e := range bounds {
		f.push(e)
	}
	if convert {
		f.emit(s.Line(), lua.OP_CALL, base, len(bounds)+1, len(bounds)+1)
		f.free--
	}
	f.declare("(index)", "(limit)", "(step)")

	prepare := f.here()
	f.emitBx(s.Line(), lua.OP_FORPREP, base, 0)
	f.block(s.Stmts, s.Name)
	step := f.here()
	f.emitBx(s.Line(), lua.OP_FORLOOP, base, 0)
	f.patch(step, prepare)
	f.patch(prepare+1, step)
}

func isAlwaysNumber(e ast.Expr) bool {
	switch e.(type) {
	case *numeral, *ast.UnaryLenOpExpr:
		return true
	}
	return false
}

func (f *funcState) genericFor(s *ast.GenericForStmt) {
	base := f.free
	f.pushExactly(s.Exprs, 3)
	f.declare("(iterator)", "(state)", "(control)")

	enter := f.jump(s.Line())
	f.block(s.Stmts, s.Names...)
	f.patch(f.here(), enter)
	f.emit(s.Line(), lua.OP_TFORLOOP, base, 0, len(s.Names))
	f.patch(enter+1, f.jump(s.Line()))
}
