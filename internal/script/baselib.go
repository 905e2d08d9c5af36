package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

func (r *Runtime) baseFunctions() map[string]lua.LGFunction {
	return map[string]lua.LGFunction{
		"assert":         baseAssert,
		"collectgarbage": collectGarbage,
		"error":          r.error,
		"gcinfo":         func(L *lua.LState) int { L.Push(lua.LNumber(0)); return 1 },
		"getmetatable":   r.getmetatable,
		"ipairs":         r.ipairs,
		"load":           r.load,
		"loadstring":     r.loadstring,
		"next":           func(L *lua.LState) int { return r.next(L, "next") },
		"pairs":          r.pairs,
		"pcall":          r.pcall,
		"rawequal": func(L *lua.LState) int {
			L.Push(lua.LBool(L.RawEqual(argAny(L, 1, "rawequal"), argAny(L, 2, "rawequal"))))
			return 1
		},
		"rawget":       r.rawget,
		"rawset":       r.rawset,
		"select":       baseSelect,
		"setmetatable": r.setmetatable,
		"tonumber":     r.tonumber,
		"tostring":     r.tostring,
		"type":         func(L *lua.LState) int { L.Push(lua.LString(argAny(L, 1, "type").Type().String())); return 1 },
		"unpack":       unpack,
		"xpcall":       r.xpcall,
	}
}

func baseAssert(L *lua.LState) int {
	if lua.LVAsBool(argAny(L, 1, "assert")) {
		return L.GetTop()
	}
	message := "assertion failed!"
	if L.GetTop() > 1 {
		message = argString(L, 2, "assert")
	}
	raise(L, "%s", message)
	return 0
}

func collectGarbage(L *lua.LState) int {
	switch option := L.Get(1); option {
	case lua.LNil, lua.LString("collect"), lua.LString("stop"), lua.LString("restart"), lua.LString("step"),
		lua.LString("setpause"), lua.LString("setstepmul"):
		L.Push(lua.LNumber(0))
	case lua.LString("count"):
		L.Push(lua.LNumber(64)) // of Kb: a script can do nothing with the truth
	default:
		argError(L, 1, "collectgarbage", "invalid option '%s'", argString(L, 1, "collectgarbage"))
	}
	return 1
}

func (r *Runtime) error(L *lua.LState) int {
	v := L.Get(1)
	level := optInt(L, 2, "error", 1)
	if text, ok := toText(v); ok && level > 0 {
		r.guard.allocate(L, 2*len(text))
		if at := r.where(L, int(min(level, maxStackLevel))); at != "" && !strings.HasPrefix(at, "[G]") {
			text = at + " " + text
		}
		v = lua.LString(text)
	}
	L.Error(v, 0)
	return 0
}

func (r *Runtime) getmetatable(L *lua.LState) int {
	switch v := argAny(L, 1, "getmetatable").(type) {
	case lua.LString:
		L.Push(r.sandbox.strings)
	case *lua.LTable:
		if v == r.sandbox.env {
			L.Push(r.sandbox.missing)
		} else if r.sandbox.isFrozen(v) || v.Metatable == r.sandbox.long {
			L.Push(lua.LNil)
		} else {
			L.Push(L.GetMetatable(v))
		}
	default:
		L.Push(lua.LNil)
	}
	return 1
}

func (r *Runtime) setmetatable(L *lua.LState) int {
	t := argTable(L, 1, "setmetatable")
	meta := L.Get(2)
	if _, ok := meta.(*lua.LTable); !ok && (meta != lua.LNil || L.GetTop() < 2) {
		argError(L, 2, "setmetatable", "nil or table expected")
	}
	r.refuseFrozen(L, t)
	r.shorten(L, t)
	if L.GetMetaField(t, "__metatable") != lua.LNil {
		raise(L, "cannot change a protected metatable")
	}
	L.SetMetatable(t, meta)
	L.Push(t)
	return 1
}

func (r *Runtime) refuseFrozen(L *lua.LState, t *lua.LTable) {
	if r.sandbox.isFrozen(t) {
		L.Error(lua.LString("Attempt to modify a readonly table"), 0)
	}
}

func (r *Runtime) rawget(L *lua.LState) int {
	t := argTable(L, 1, "rawget")
	key := argAny(L, 2, "rawget")
	if n, ok := key.(lua.LNumber); ok && n == lua.LNumber(int(n)) {
		L.Push(element(r.sandbox.real(t), int(n)))
	} else {
		L.Push(r.sandbox.real(t).RawGet(key))
	}
	return 1
}

func (r *Runtime) rawset(L *lua.LState) int {
	t := argTable(L, 1, "rawset")
	key, v := argAny(L, 2, "rawset"), argAny(L, 3, "rawset")
	r.refuseFrozen(L, t)
	r.shorten(L, t)
	L.RawSet(t, key, v)
	L.Push(t)
	return 1
}

func (r *Runtime) next(L *lua.LState, function string) int {
	t := r.sandbox.real(argTable(L, 1, function))
	key, v := nextField(t, L.Get(2))
	if key == lua.LNil {
		L.Push(lua.LNil)
		return 1
	}
	L.Push(key)
	L.Push(v)
	return 2
}

func (r *Runtime) pairs(L *lua.LState) int {
	t := argTable(L, 1, "pairs")
	L.Push(r.sandbox.globals.RawGetString("next"))
	L.Push(t)
	L.Push(lua.LNil)
	return 3
}

func (r *Runtime) ipairs(L *lua.LState) int {
	t := argTable(L, 1, "ipairs")
	L.Push(r.sandbox.step)
	L.Push(t)
	L.Push(lua.LNumber(0))
	return 3
}

// ipairsStep is the iterator of ipairs.
func ipairsStep(L *lua.LState) int {
	t, i := argTable(L, 1, "ipairs"), lua.LNumber(argNumber(L, 2, "ipairs"))+1
	v := element(t, int(i))
	if v == lua.LNil {
		L.Push(lua.LNil)
		return 1
	}
	L.Push(numberValue(float64(i)))
	L.Push(v)
	return 2
}

// pcall gives the text of a command's error, not its table: so does Redis's.
func (r *Runtime) pcall(L *lua.LState) int {
	if L.GetTop() == 0 {
		L.Push(lua.LFalse) // Redis's own pcall looks at the wrong place of its stack
	}
	if err := r.try(L, L.GetTop()-1); err != nil {
		if t, ok := err.(*lua.LTable); ok {
			if text, ok := toText(t.RawGetString("err")); ok {
				err = lua.LString(text)
			}
		}
		L.Push(lua.LFalse)
		L.Push(err)
		return 2
	}
	L.Insert(lua.LTrue, 1)
	return L.GetTop()
}

func (r *Runtime) xpcall(L *lua.LState) int {
	handler := argAny(L, 2, "xpcall")
	L.SetTop(1)
	err := r.try(L, 0)
	if err == nil {
		L.Insert(lua.LTrue, 1)
		return L.GetTop()
	}
	L.Push(lua.LFalse)
	for range maxNested { // an error of the handler is one for the handler
		L.Push(handler)
		L.Push(err)
		if err = r.tryWithin(L, 1, maxNestedHandlers); err == nil {
			L.SetTop(2)
			return 2
		}
	}
	L.Push(lua.LString("error in error handling"))
	return 2
}

func baseSelect(L *lua.LState) int {
	n := int64(L.GetTop())
	if L.Get(1) == lua.LString("#") {
		L.Push(lua.LNumber(n - 1))
		return 1
	}
	i := argInt(L, 1, "select")
	if i < 0 {
		i += n
	} else if i > n {
		i = n
	}
	if i < 1 {
		argError(L, 1, "select", "index out of range")
	}
	return int(n - i)
}

func (r *Runtime) tonumber(L *lua.LState) int {
	base := optInt(L, 2, "tonumber", 10)
	if base == 10 {
		if n, ok := toNumber(argAny(L, 1, "tonumber")); ok {
			return r.pushNumber(L, float64(n))
		}
		L.Push(lua.LNil)
		return 1
	}
	text := argString(L, 1, "tonumber")
	if base < 2 || base > 36 {
		argError(L, 2, "tonumber", "base out of range")
	}
	L.Push(parseBase(text, int(base)))
	return 1
}

func (r *Runtime) tostring(L *lua.LState) int {
	v := argAny(L, 1, "tostring")
	if n, ok := v.(lua.LNumber); ok {
		var memory [numberBytes]byte
		L.Push(r.arena.text(appendNumber(memory[:0], float64(n), numberDigits)))
		return 1
	}
	if handler := L.GetMetaField(v, "__tostring"); handler != lua.LNil {
		L.Push(handler)
		L.Push(v)
		L.Call(1, 1)
		return 1
	}
	L.Push(lua.LString(tostring(v)))
	return 1
}

func unpack(L *lua.LState) int {
	t := argTable(L, 1, "unpack")
	first := optInt(L, 2, "unpack", 1)
	last := optInt(L, 3, "unpack", int64(tableLength(t)))
	if first > last {
		return 0
	}
	if n := last - first + 1; n <= 0 || n+int64(L.GetTop()) > maxCStack {
		raise(L, "too many results to unpack")
	}
	for i := first; i <= last; i++ {
		L.Push(element(t, int(i)))
	}
	return int(last - first + 1)
}
