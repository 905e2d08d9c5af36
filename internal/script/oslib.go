package script

import lua "github.com/yuin/gopher-lua"

// osClock is the only function of the library os, as in Redis and Valkey.
func (r *Runtime) osClock(L *lua.LState) int {
	pushNumber(L, float64(r.host.Uptime().Microseconds())/1e6)
	return 1
}
