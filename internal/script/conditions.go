package script

import (
	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// This file generates the code of comparisons, and, or and not. The machine's tests are each
// followed by a jump, which they take if the outcome is the one in their operand, and else skip.

func outcome(truth bool) int {
	if truth {
		return 1
	}
	return 0
}

// jumpIf generates code that jumps if an expression has the given truth, and else goes on. It
// returns the jumps, to be patched.
func (f *funcState) jumpIf(e ast.Expr, truth bool) []int {
	if is, known := literalTruth(e); known {
		if is != truth {
			return nil
		}
		return []int{f.jump(e.Line())}
	}
	free := f.free
	switch e := e.(type) {
	case *ast.UnaryNotOpExpr:
		return f.jumpIf(e.Expr, !truth)
	case *ast.LogicalOpExpr:
		return f.logicalJumps(e, truth, f.jumpIf)
	case *ast.RelationalOpExpr:
		f.compare(e, truth)
	default:
		f.emit(e.Line(), lua.OP_TEST, f.register(e), 0, outcome(truth))
	}
	f.free = free
	return []int{f.jump(e.Line())}
}

// logicalJumps is jumpIf for and and or. It uses exit for the operands whose value would be that of
// the whole expression.
func (f *funcState) logicalJumps(e *ast.LogicalOpExpr, truth bool, exit func(ast.Expr, bool) []int) []int {
	if truth == (e.Operator == "or") { // either operand is enough
		return append(exit(e.Lhs, truth), exit(e.Rhs, truth)...)
	}
	skips := f.jumpIf(e.Lhs, !truth)
	jumps := exit(e.Rhs, truth)
	f.patch(f.here(), skips...)
	return jumps
}

func (f *funcState) compare(e *ast.RelationalOpExpr, truth bool) {
	left, right := f.operand(e.Lhs), f.operand(e.Rhs)
	switch e.Operator {
	case "==":
		f.emit(e.Line(), lua.OP_EQ, outcome(truth), left, right)
	case "~=":
		f.emit(e.Line(), lua.OP_EQ, outcome(!truth), left, right)
	case "<":
		f.emit(e.Line(), lua.OP_LT, outcome(truth), left, right)
	case "<=":
		f.emit(e.Line(), lua.OP_LE, outcome(truth), left, right)
	case ">":
		f.emit(e.Line(), lua.OP_LT, outcome(truth), right, left)
	case ">=":
		f.emit(e.Line(), lua.OP_LE, outcome(truth), right, left)
	}
}

func (f *funcState) comparisonValue(e *ast.RelationalOpExpr, to int) {
	holds := f.jumpIf(e, true)
	f.emit(e.Line(), lua.OP_LOADBOOL, to, 0, 1) // and skip the next
	f.patch(f.here(), holds...)
	f.emit(e.Line(), lua.OP_LOADBOOL, to, 1, 0)
}

func (f *funcState) logicalValue(e *ast.LogicalOpExpr, to int) {
	done := f.setAndJumpIf(e.Lhs, e.Operator == "or", to)
	f.expression(e.Rhs, to)
	f.patch(f.here(), done...)
}

// setAndJumpIf is jumpIf that also puts the value into a register when it jumps. Otherwise a local
// in that register keeps its value: the rest of the expression may read it.
func (f *funcState) setAndJumpIf(e ast.Expr, truth bool, to int) []int {
	switch e := e.(type) {
	case *ast.LogicalOpExpr:
		return f.logicalJumps(e, truth, func(e ast.Expr, truth bool) []int { return f.setAndJumpIf(e, truth, to) })
	case *ast.RelationalOpExpr, *ast.UnaryNotOpExpr:
		skips := f.jumpIf(e, !truth)
		f.emit(e.Line(), lua.OP_LOADBOOL, to, outcome(truth), 0)
		done := f.jump(e.Line())
		f.patch(f.here(), skips...)
		return []int{done}
	}
	if is, known := literalTruth(e); known {
		if is != truth {
			return nil
		}
		f.expression(e, to)
	} else {
		free := f.free
		f.emit(e.Line(), lua.OP_TESTSET, to, f.register(e), outcome(truth))
		f.free = free
	}
	return []int{f.jump(e.Line())}
}
