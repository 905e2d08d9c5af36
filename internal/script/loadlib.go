package script

import (
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

func (r *Runtime) loadstring(L *lua.LState) int {
	code := argString(L, 1, "loadstring")
	return r.loadChunk(L, code, chunkTitle(L, 2, "loadstring", code))
}

func (r *Runtime) load(L *lua.LState) int {
	reader := argFunction(L, 1, "load")
	title := chunkTitle(L, 2, "load", "=(load)")
	var code []byte
	for {
		top := L.GetTop()
		L.Push(reader)
		if err := r.try(L, 0); err != nil {
			L.Push(lua.LNil)
			L.Push(err)
			return 2
		}
		part := L.Get(top + 1)
		L.SetTop(top)
		text, ok := toText(part)
		if part != lua.LNil && !ok {
			L.Push(lua.LNil)
			L.Push(lua.LString("reader function must return a string"))
			return 2
		}
		if text == "" {
			return r.loadChunk(L, string(code), title)
		}
		r.bound(L, len(code)+len(text))
		r.guard.charge(L, len(text))
		code = append(r.room(L, code, len(text)), text...)
	}
}

func (r *Runtime) loadChunk(L *lua.LState, code, title string) int {
	r.guard.charge(L, 100*len(code))
	r.guard.allocate(L, compileFactor*min(len(code), MaxBodyBytes)+len(code))
	proto, err := compile([]byte(code), title, r.builtins)
	if err != nil {
		L.Push(lua.LNil)
		L.Push(lua.LString(err.Error()))
		return 2
	}
	L.Push(L.NewFunctionFromProto(proto))
	return 1
}

// chunkTitle is the name of a chunk as it is shown: of code that is its own name the first line.
func chunkTitle(L *lua.LState, n int, function, otherwise string) string {
	name := otherwise
	if L.Get(n) != lua.LNil {
		name = argString(L, n, function)
	}
	if name != "" && (name[0] == '=' || name[0] == '@') {
		return name[1:]
	}
	const longest = 45
	line, _, cut := strings.Cut(name, "\n")
	if len(line) > longest {
		line, cut = line[:longest], true
	}
	if cut {
		line += "..."
	}
	return fmt.Sprintf("[string \"%s\"]", line)
}
