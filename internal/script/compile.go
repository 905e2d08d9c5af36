package script

import (
	"bytes"
	"errors"
	"fmt"
	"iter"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// chunkName is what scripts are called in their errors.
const chunkName = "user_script"

// compile turns a body into code, or says what is wrong with it in the words of Lua: "name:line: text".
func compile(body []byte, name string, builtins *builtins) (proto *lua.FunctionProto, err error) {
	if len(body) > MaxBodyBytes {
		return nil, fmt.Errorf("%s:1: script is longer than %d bytes", name, MaxBodyBytes)
	}
	defer func() {
		switch problem := recover().(type) {
		case nil:
		case codeError:
			proto, err = nil, fmt.Errorf("%s:%d: %s", name, problem.line, problem.text)
		default:
			proto, err = nil, fmt.Errorf("%s:1: %v", name, problem)
		}
	}()
	chunk, err := parseSource(body, name)
	if err != nil {
		return nil, err
	}
	r := rewriter{name: name}
	r.block(chunk)
	if r.err != nil {
		return nil, r.err
	}
	return generate(chunk, name, builtins), nil
}

// parseSource makes a syntax tree. What is wrong before an escape sequence that is too large is told first, as in Lua.
func parseSource(source []byte, name string) ([]ast.Stmt, error) {
	start, length, isWrong := largeEscape(source)
	end := len(source)
	if isWrong {
		end = start
	}
	chunk, err := parse.Parse(bytes.NewReader(source[:end]), name)
	var parsing *parse.Error
	switch {
	case isWrong && (err == nil || errors.As(err, &parsing) && parsing.Pos.Line == parse.EOF):
		text := source[start : start+length]
		return nil, fmt.Errorf("%s:%d: escape sequence too large near '%s'", name, lineAt(source, start+length), text)
	case err != nil:
		return nil, syntaxError(err, source, name)
	}
	return chunk, nil
}

// sizeOf is about the memory that code takes.
func sizeOf(code *lua.FunctionProto) int {
	const (
		function    = 320    // what describes it
		instruction = 4 + 8  // and its line
		constant    = 3 * 16 // in both lists, and what the first points to
	)
	n := function + len(code.Code)*instruction + len(code.Constants)*constant
	for _, v := range code.Constants {
		if text, ok := v.(lua.LString); ok {
			n += len(text)
		}
	}
	for _, inner := range code.FunctionPrototypes {
		n += sizeOf(inner)
	}
	return n
}

func syntaxError(err error, body []byte, name string) error {
	var parsing *parse.Error
	switch {
	case errors.As(err, &parsing) && parsing.Pos.Line == parse.EOF:
		return fmt.Errorf("%s:%d: unexpected symbol near '<eof>'", name, lineAt(body, len(body)))
	case errors.As(err, &parsing) && parsing.Message == "syntax error":
		return fmt.Errorf("%s:%d: unexpected symbol near '%s'", name, parsing.Pos.Line, parsing.Token)
	case errors.As(err, &parsing) && (parsing.Message == "unterminated string" || parsing.Token == "\n"):
		line := parsing.Pos.Line - 1 // the parser has gone past the end of the line
		return fmt.Errorf("%s:%d: %s near '%s'", name, line, parsing.Message, parsing.Token)
	case errors.As(err, &parsing):
		return fmt.Errorf("%s:%d: %s near '%s'", name, parsing.Pos.Line, parsing.Message, parsing.Token)
	}
	return fmt.Errorf("%s:1: %v", name, err)
}

// rewriter reads numbers, folds constants, and refuses what is too large or too deep for the code generator.
type rewriter struct {
	name      string
	depth     int
	constants int
	functions int
	err       error
}

// enter goes one level down and tells whether that is allowed.
func (r *rewriter) enter(line int) bool {
	if r.depth++; r.depth > maxSyntaxDepth {
		r.fail(line, "chunk has too many syntax levels")
	}
	return r.err == nil
}

func (r *rewriter) leave() { r.depth-- }

func (r *rewriter) fail(line int, text string) {
	if r.err == nil {
		r.err = fmt.Errorf("%s:%d: %s", r.name, line, text)
	}
}

func (r *rewriter) block(statements []ast.Stmt) {
	for _, s := range statements {
		if !r.enter(s.Line()) {
			return
		}
		r.statement(s)
		r.leave()
	}
}

func (r *rewriter) statement(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		r.expressions(s.Lhs)
		r.expressions(s.Rhs)
	case *ast.LocalAssignStmt:
		r.expressions(s.Exprs)
	case *ast.FuncCallStmt:
		s.Expr = r.expression(s.Expr)
	case *ast.DoBlockStmt:
		r.block(s.Stmts)
	case *ast.WhileStmt:
		s.Condition = r.expression(s.Condition)
		r.block(s.Stmts)
	case *ast.RepeatStmt:
		s.Condition = r.expression(s.Condition)
		r.block(s.Stmts)
	case *ast.IfStmt:
		s.Condition = r.expression(s.Condition)
		r.block(s.Then)
		r.block(s.Else)
	case *ast.NumberForStmt:
		s.Init, s.Limit = r.expression(s.Init), r.expression(s.Limit)
		if s.Step != nil {
			s.Step = r.expression(s.Step)
		}
		r.block(s.Stmts)
	case *ast.GenericForStmt:
		r.expressions(s.Exprs)
		r.block(s.Stmts)
	case *ast.FuncDefStmt:
		if s.Name.Func != nil {
			s.Name.Func = r.expression(s.Name.Func)
		}
		if s.Name.Receiver != nil {
			s.Name.Receiver = r.expression(s.Name.Receiver)
		}
		r.function(s.Func)
	case *ast.ReturnStmt:
		r.expressions(s.Exprs)
	case *ast.LabelStmt, *ast.GotoStmt:
		r.fail(s.Line(), "unexpected symbol near 'goto'") // Lua 5.1 has none
	}
}

func (r *rewriter) function(f *ast.FunctionExpr) {
	if r.functions++; r.functions > maxFunctions {
		r.fail(f.Line(), "too many functions")
	}
	r.block(f.Stmts)
}

func (r *rewriter) expressions(list []ast.Expr) {
	for i, e := range list {
		list[i] = r.expression(e)
	}
}

// expression rewrites an expression and returns what takes its place.
func (r *rewriter) expression(e ast.Expr) ast.Expr {
	if !r.enter(e.Line()) {
		return e
	}
	defer r.leave()
	switch e := e.(type) {
	case *ast.NumberExpr:
		r.constant(e.Line())
		n, ok := parseNumber(e.Value)
		if !ok {
			r.fail(e.Line(), "malformed number near '"+e.Value+"'")
		}
		return newNumeral(n, e)
	case *ast.StringExpr:
		r.constant(e.Line())
	case *ast.AttrGetExpr:
		e.Object, e.Key = r.expression(e.Object), r.expression(e.Key)
	case *ast.TableExpr:
		for _, field := range e.Fields {
			if field.Key != nil {
				field.Key = r.expression(field.Key)
			}
			field.Value = r.expression(field.Value)
		}
	case *ast.FuncCallExpr:
		if e.Func != nil {
			e.Func = r.expression(e.Func)
		}
		if e.Receiver != nil {
			e.Receiver = r.expression(e.Receiver)
		}
		r.expressions(e.Args)
	case *ast.LogicalOpExpr:
		e.Lhs, e.Rhs = r.expression(e.Lhs), r.expression(e.Rhs)
		return foldLogical(e)
	case *ast.RelationalOpExpr:
		e.Lhs, e.Rhs = r.expression(e.Lhs), r.expression(e.Rhs)
	case *ast.ArithmeticOpExpr:
		e.Lhs, e.Rhs = r.expression(e.Lhs), r.expression(e.Rhs)
		return foldArithmetic(e)
	case *ast.UnaryMinusOpExpr:
		e.Expr = r.expression(e.Expr)
		return foldMinus(e)
	case *ast.UnaryNotOpExpr:
		e.Expr = r.expression(e.Expr)
	case *ast.FunctionExpr:
		r.function(e)
	case *ast.UnaryLenOpExpr:
		e.Expr = r.expression(e.Expr)
	case *ast.StringConcatOpExpr:
		for operand := range concatOperands(e) {
			*operand = r.expression(*operand)
		}
	}
	return e
}

func (r *rewriter) constant(line int) {
	if r.constants++; r.constants > maxConstants {
		r.fail(line, "constant table overflow")
	}
}

// concatOperands lists the operands of a chain of concatenations, which to the parser is a..(b..(c..d)).
func concatOperands(e *ast.StringConcatOpExpr) iter.Seq[*ast.Expr] {
	return func(yield func(*ast.Expr) bool) {
		for link := e; yield(&link.Lhs); {
			next, more := link.Rhs.(*ast.StringConcatOpExpr)
			if !more {
				yield(&link.Rhs)
				return
			}
			link = next
		}
	}
}
