package info

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/resp"
)

func TestMemoryStats(t *testing.T) {
	f := newFixture(t)
	f.memory = Memory{BacklogBytes: 11, AOFBufferBytes: 12, ScriptBytes: 13}
	f.loop.SetClients(observe.Clients{MemoryBytes: 29, ReplicaBytes: 14})
	got := unittest.Reply(t, func(w *resp.Writer) { f.MemoryStats(nil, w) })
	for _, want := range []string{
		`"replication.backlog" 11 "clients.slaves" 14 "clients.normal" 15 "cluster.links" 0 "aof.buffer" 12 "lua.caches" 13 `,
		`"keys.count" 0 "keys.bytes-per-key" 0 "dataset.bytes" 0 "dataset.percentage" "0" `,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in %s", want, got)
		}
	}
}

func TestMemoryDoctorThresholds(t *testing.T) {
	const used = 64 << 20
	for _, row := range []struct {
		allocated, resident, data, peak uint64
		want                            string // how the only finding begins
	}{
		{used - 1, 9 * used, 0, 9 * used, "64.00M are in use, too little"},
		{used, 2 * used, used / 2, 2 * used, "Nothing is wrong"},
		{used, 2*used + 1, used, used, "The process holds 128.00M of main memory and uses 64.00M."},
		{used, used, used, 2*used + 1, "At some time 128.00M were in use, now it is 64.00M."},
		{used, used, used/2 - 1, used, "The keys take 32.00M of the 64.00M in use."},
	} {
		got := diagnose(process.MemoryUse{Allocated: row.allocated, Resident: row.resident}, row.data, row.peak)
		if !strings.HasPrefix(got, row.want) || strings.Count(got, "\n") != 1 {
			t.Errorf("%+v: %s", row, got)
		}
	}
}
