package script

import (
	"runtime"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// yieldCode is coroutine.yield. The machine's own function puts the arguments of the next resume on
// the stack as they come, however many values its caller expects, and ends the coroutine if it is
// tail called. So it is called by this code, which takes all values and returns them.
var yieldCode = func() *lua.FunctionProto {
	f := newFuncState("[G]", nil, nil) // the machine's name for functions in Go: errors skip them
	f.proto.IsVarArg = lua.VarArgIsVarArg
	base := f.pushConstant(0, &lua.LFunction{IsG: true, GFunction: yield})
	f.pushMultiple(&ast.Comma3Expr{}, lua.MultRet)
	f.emit(0, lua.OP_CALL, base, 0, 0)
	f.emit(0, lua.OP_RETURN, base, 0, 0)
	return f.finish()
}()

func yield(L *lua.LState) int {
	if L.Parent == nil || inNestedCall() {
		L.Error(lua.LString("attempt to yield across metamethod/C-call boundary"), 0)
	}
	return machineCoroutines["yield"](L)
}

// inNestedCall tells yield whether its coroutine is in a metamethod, in the iterator of a for loop,
// or in a function that a library has called. The machine can't suspend those, but would try, and
// go on with wrong values. Only Go's stack shows them: its loop was entered by callR, not threadRun.
func inNestedCall() bool {
	var callers [8]uintptr
	for _, pc := range callers[:runtime.Callers(3, callers[:])] {
		switch name := runtime.FuncForPC(pc - 1).Name(); {
		case strings.HasSuffix(name, ".threadRun"):
			return false
		case strings.HasSuffix(name, ".callR"):
			return true
		}
	}
	return false
}
