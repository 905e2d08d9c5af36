package script

import (
	"time"

	lua "github.com/yuin/gopher-lua"
)

// clockHost is what a Host may implement for os.clock.
type clockHost interface {
	// Uptime returns the time since the server started. Redis gives its CPU time instead. Only
	// differences within a script mean anything, and those are alike, since a script never waits.
	Uptime() time.Duration
}

// osClock is the only function of the library os, as in Redis and Valkey.
func (r *Runtime) osClock(L *lua.LState) int {
	clock, hasClock := r.host.(clockHost)
	if !hasClock {
		raise(L, "the server has no clock")
	}
	pushNumber(L, float64(clock.Uptime().Microseconds())/1e6)
	return 1
}
