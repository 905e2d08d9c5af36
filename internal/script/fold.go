package script

import (
	"math"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// This file folds constants. Each function takes an expression whose operands are folded, and
// returns what takes its place.

// A numeral is a number in the syntax tree. The parser's own node holds only the text.
type numeral struct {
	ast.ExprBase
	value lua.LNumber
}

func newNumeral(value lua.LNumber, at ast.PositionHolder) *numeral {
	n := &numeral{value: value}
	n.SetLine(at.Line())
	return n
}

// foldArithmetic leaves a division by zero and a NaN to the machine, as Lua 5.1 does.
func foldArithmetic(e *ast.ArithmeticOpExpr) ast.Expr {
	left, okLeft := e.Lhs.(*numeral)
	right, okRight := e.Rhs.(*numeral)
	if !okLeft || !okRight || e.Operator == "/" && right.value == 0 {
		return e
	}
	a, b := float64(left.value), float64(right.value)
	switch e.Operator {
	case "+":
		a += b
	case "-":
		a -= b
	case "*":
		a *= b
	case "/":
		a /= b
	case "%":
		a = remainder(a, b)
	case "^":
		a = math.Pow(a, b)
	}
	if math.IsNaN(a) {
		return e
	}
	return newNumeral(lua.LNumber(a), e)
}

func foldMinus(e *ast.UnaryMinusOpExpr) ast.Expr {
	if n, ok := e.Expr.(*numeral); ok {
		return newNumeral(-n.value, e)
	}
	return e
}

// foldLogical drops a literal on the left that decides nothing. It keeps "nil or f()", which has
// only one of the values of f().
func foldLogical(e *ast.LogicalOpExpr) ast.Expr {
	if truth, known := literalTruth(e.Lhs); known && truth == (e.Operator == "and") && !isMultiple(e.Rhs) {
		return e.Rhs
	}
	return e
}

// literalTruth tells whether an expression counts as true, if it is a literal.
func literalTruth(e ast.Expr) (truth, known bool) {
	switch e.(type) {
	case *ast.NilExpr, *ast.FalseExpr:
		return false, true
	case *ast.TrueExpr, *numeral, *ast.StringExpr:
		return true, true
	}
	return false, false
}
