package script

import lua "github.com/yuin/gopher-lua"

func newState(g *guard) *lua.LState {
	L := lua.NewState(lua.Options{
		SkipOpenLibs:     true,
		CallStackSize:    maxCalls,
		RegistrySize:     4096,
		RegistryMaxSize:  maxRegisters,
		RegistryGrowStep: 8192,
	})
	L.Options.CallStackSize, L.Options.RegistrySize = maxCoroutineCalls, 256 // for coroutines
	L.SetContext(g)
	return L
}

func newSandbox(r *Runtime) *sandbox {
	L := newState(r.guard)
	s := &sandbox{L: L, null: L.NewUserData()}
	s.globals, s.content = L.NewTable(), map[*lua.LTable]*lua.LTable{}
	s.refuse = L.NewFunction(func(L *lua.LState) int {
		raise(L, "Attempt to modify a readonly table")
		return 0
	})
	s.step, s.protected = L.NewFunction(ipairsStep), L.NewFunction(protected)
	s.env = s.freeze(s.globals)
	L.Env = s.env
	s.main = &lua.LFunction{Env: s.globals} // see refuseGlobal
	s.concat, s.newTable, s.unheard = L.NewFunction(r.concat), L.NewFunction(s.lendTable), map[lua.LValue]*lua.LFunction{}

	missing := L.NewTable()
	missing.RawSetString("__index", L.NewFunction(func(L *lua.LState) int {
		name, _ := toText(L.Get(2))
		raise(L, "Script attempted to access nonexistent global variable '%s'", name)
		return 0
	}))
	s.globals.Metatable = missing
	s.missing = s.freeze(missing)

	s.long = L.NewTable()
	s.setFunctions(s.long, r.longEvents())

	s.setFunctions(s.globals, r.baseFunctions())
	s.globals.RawSetString("_G", s.env)
	s.globals.RawSetString("_VERSION", lua.LString("Lua 5.1"))
	s.setBasicMetatables(s.library("string", r.stringFunctions(), nil))
	s.library("table", r.tableFunctions(), nil)
	s.library("math", r.mathFunctions(), mathConstants)
	s.library("coroutine", r.coroutineFunctions(), map[string]lua.LValue{"yield": L.NewFunctionFromProto(yieldCode)})
	redis := s.library("redis", r.redisFunctions(), redisConstants)
	// Valkey's fields are only under its own name, so that a script which looks for them in redis
	// does not take this server for a Valkey.
	server := s.library("server", r.redisFunctions(), redisConstants)
	server.RawSetString("SERVER_NAME", lua.LString("cellserver"))
	server.RawSetString("VALKEY_VERSION", redisConstants["REDIS_VERSION"])
	server.RawSetString("VALKEY_VERSION_NUM", redisConstants["REDIS_VERSION_NUM"])
	for _, library := range []*lua.LTable{redis, server} {
		s.unheard[library.RawGetString("call")] = L.NewFunction(r.callUnheard)
	}
	s.library("os", map[string]lua.LGFunction{"clock": r.osClock}, nil)
	s.library("bit", bitFunctions, nil)
	s.library("struct", r.structFunctions(), nil)
	s.library("cmsgpack", r.msgpackFunctions(), msgpackConstants)
	json := s.library("cjson", r.jsonFunctions(), jsonConstants)
	json.RawSetString("null", s.null)
	jsonArray := L.NewTable()
	jsonArray.RawSetString(jsonArrayMark, lua.LTrue)
	s.jsonArray = s.freeze(jsonArray)
	s.keys, s.argv = L.CreateTable(0, 0), L.CreateTable(0, 0)
	s.set("KEYS", s.keys)
	s.set("ARGV", s.argv)
	return s
}

// setBasicMetatables gives metatables to the types that are no tables. The one of strings is Lua's; the others make the machine
// raise Lua's errors, not its own, which hold the whole key, and convert strings to numbers by Lua's rules. Scripts see none but
// that of strings.
func (s *sandbox) setBasicMetatables(stringLibrary *lua.LTable) {
	visible := s.L.NewTable()
	visible.RawSetString("__index", s.globals.RawGetString("string"))
	s.strings, s.basic = s.freeze(visible), map[lua.LValue]*lua.LTable{}
	for _, v := range []lua.LValue{lua.LNil, lua.LTrue, lua.LNumber(0), lua.LString(""), s.L.NewFunction(nil), s.null, new(lua.LState)} {
		meta := s.L.NewTable()
		s.setFunctions(meta, arithmeticEvents)
		if v.Type() == lua.LTString {
			meta.RawSetString("__index", stringLibrary)
		} else {
			s.setFunctions(meta, indexEvents)
		}
		if v.Type() != lua.LTFunction {
			s.setFunctions(meta, callEvent)
		}
		s.L.SetMetatable(v, meta)
		s.basic[v] = meta
	}
}
