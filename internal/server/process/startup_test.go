package process

import (
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
)

func TestStartupMemoryHasNoGarbage(t *testing.T) {
	const garbageBytes = 32 << 20
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	collectOnce = sync.OnceFunc(runtime.GC) // as in a new process
	before := AllocatedBytes()
	runtime.KeepAlive(make([]byte, garbageBytes))
	var m MemoryWatch
	m.NoteStartup(StartupBytes())
	if startup := m.Look(0).Startup; startup > before+garbageBytes/2 {
		t.Errorf("%d bytes count as in use at the start; there were %d before the garbage", startup, before)
	}
}
