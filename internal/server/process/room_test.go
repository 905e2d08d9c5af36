package process

import (
	"bytes"
	"testing"
)

type fakeGauge struct {
	OS
	held, swap, faults int64
}

func (g fakeGauge) HeldBytes() int64   { return g.held }
func (g fakeGauge) SwapBytes() int64   { return g.swap }
func (g fakeGauge) MajorFaults() int64 { return g.faults }

func TestCheckRoom(t *testing.T) {
	const limit, sockets = 64 << 20, 1 << 20
	const last, near = limit - sockets - killMarginBytes, limit - sockets - thrashMarginBytes
	var m MemoryWatch
	for _, step := range []struct {
		gauge fakeGauge
		fits  bool
	}{
		{fakeGauge{held: last}, true},
		{fakeGauge{held: last + 1}, false},
		{fakeGauge{held: last + 1, swap: 1}, true},
		{fakeGauge{held: near, faults: 9000}, true},
		{fakeGauge{held: near + 1, faults: 9000 + mostFaults}, true},
		{fakeGauge{held: near + 1, faults: 9001 + mostFaults}, false},
	} {
		if err := m.CheckRoom(step.gauge, limit, sockets); (err == nil) != step.fits {
			t.Errorf("%+v: %v", step.gauge, err)
		}
	}
}

func TestHeldBytes(t *testing.T) {
	if got := heldBytes(bytes.Fields([]byte("VmRSS: 9 kB RssAnon: 4 kB VmPTE: 1 kB VmSwap: 2 kB"))); got != 7<<10 {
		t.Errorf("%d bytes on Linux", got)
	}
	if got := heldBytes(bytes.Fields([]byte("VmRSS: 9 kB"))); got < 1<<20 {
		t.Errorf("%d bytes without RssAnon", got)
	}
}
