package server

import (
	"fmt"
	"runtime/debug"
	"runtime/metrics"
	"strings"

	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/process"
)

// This file has MEMORY's subcommands on the whole server. MEMORY USAGE is with the commands on keys.

// memoryStats answers MEMORY STATS with Redis's fields.
func memoryStats(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	t, m := l.collect(), process.ReadMemory()
	earlier := l.server.memory.Look(m.Allocated)
	peak, data := earlier.Peak, min(uint64(t.Bytes), m.Allocated)
	keys := 0
	for _, n := range t.Keys {
		keys += n
	}
	quotient := func(part, whole uint64) float64 { return float64(part) / float64(max(whole, 1)) }
	fields := []struct {
		name  string
		value any // int64 or float64
	}{
		{"peak.allocated", int64(peak)},
		{"total.allocated", int64(m.Allocated)},
		{"startup.allocated", int64(earlier.Startup)},
		{"replication.backlog", l.server.stream.MemoryBytes()},
		{"clients.slaves", int64(t.Clients.ReplicaBytes)},
		{"clients.normal", int64(t.Clients.MemoryBytes - t.Clients.ReplicaBytes)},
		{"cluster.links", int64(0)},
		{"aof.buffer", int64(l.server.store.LogBufferBytes())},
		{"lua.caches", int64(l.server.scripts.CacheBytes())},
		{"functions.caches", int64(0)},
		{"overhead.total", int64(m.Allocated - data)},
		{"keys.count", int64(keys)},
		{"keys.bytes-per-key", int64(t.Bytes / max(keys, 1))},
		{"dataset.bytes", int64(data)},
		{"dataset.percentage", 100 * quotient(data, m.Allocated)},
		{"peak.percentage", 100 * quotient(m.Allocated, peak)},
		{"allocator.allocated", int64(m.Allocated)},
		{"allocator.active", int64(m.Active)},
		{"allocator.resident", int64(m.Mapped)},
		{"allocator-fragmentation.ratio", quotient(m.Active, m.Allocated)},
		{"allocator-fragmentation.bytes", excess(m.Active, m.Allocated)},
		{"allocator-rss.ratio", quotient(m.Mapped, m.Active)},
		{"allocator-rss.bytes", excess(m.Mapped, m.Active)},
		{"rss-overhead.ratio", quotient(m.Resident, m.Mapped)},
		{"rss-overhead.bytes", excess(m.Resident, m.Mapped)},
		{"fragmentation", quotient(m.Resident, m.Allocated)},
		{"fragmentation.bytes", excess(m.Resident, m.Allocated)},
	}
	w.Map(len(fields))
	for _, field := range fields {
		w.BulkString(field.name)
		switch value := field.value.(type) {
		case int64:
			w.Int(value)
		case float64:
			w.Double(value)
		}
	}
}

// The thresholds of MEMORY DOCTOR.
const (
	doctorLeastBytes = 64 << 20 // with less than that in use, ratios mean nothing
	doctorRatio      = 2.0      // resident memory to memory in use; the garbage collector's headroom stays below it
)

func memoryDoctor(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	t, m := l.collect(), process.ReadMemory()
	w.Verbatim("txt", diagnose(m, uint64(t.Bytes), l.server.memory.Look(m.Allocated).Peak))
}

func diagnose(m process.MemoryUse, data, peak uint64) string {
	if m.Allocated < doctorLeastBytes {
		return fmt.Sprintf("%s are in use, too little to find anything wrong with.\n", human(m.Allocated))
	}
	var findings []string
	if float64(m.Resident) > doctorRatio*float64(m.Allocated) {
		findings = append(findings, fmt.Sprintf("The process holds %s of main memory and uses %s. After many keys have gone that is what "+
			"was not given back yet: MEMORY PURGE does it now.", human(m.Resident), human(m.Allocated)))
	}
	if float64(peak) > doctorRatio*float64(m.Allocated) {
		findings = append(findings, fmt.Sprintf("At some time %s were in use, now it is %s.", human(peak), human(m.Allocated)))
	}
	if float64(m.Allocated) > doctorRatio*float64(data) {
		findings = append(findings, fmt.Sprintf("The keys take %s of the %s in use. The rest is buffers of connections (CLIENT LIST tells "+
			"of each) and garbage to be collected.", human(data), human(m.Allocated)))
	}
	if len(findings) == 0 {
		return "Nothing is wrong with the memory.\n"
	}
	return strings.Join(findings, "\n") + "\n"
}

// memoryPurge collects garbage and returns unused memory to the system. Only the connection that asked waits for it.
func memoryPurge(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	l.inBackground(args, w, func() func(w *resp.Writer) {
		debug.FreeOSMemory() // may take some 100 ms
		return (*resp.Writer).OK
	})
}

// memoryMallocStats answers with everything that the Go runtime reports about its memory.
func memoryMallocStats(_ *loop, _ *session, _ [][]byte, w *resp.Writer) {
	var samples []metrics.Sample
	for _, description := range metrics.All() {
		isMemory := strings.HasPrefix(description.Name, "/memory/") || strings.HasPrefix(description.Name, "/gc/")
		if isMemory && description.Kind == metrics.KindUint64 {
			samples = append(samples, metrics.Sample{Name: description.Name})
		}
	}
	metrics.Read(samples)
	var b strings.Builder
	for _, sample := range samples {
		fmt.Fprintf(&b, "%-52s %d\n", sample.Name, sample.Value.Uint64())
	}
	w.Verbatim("txt", b.String())
}
