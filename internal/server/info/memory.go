package info

import (
	"fmt"
	"runtime/metrics"
	"strings"

	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/resp"
)

// This file has MEMORY's subcommands on the whole server. MEMORY USAGE is with the commands on keys.

// MemoryStats answers MEMORY STATS with Redis's fields.
func (s *Source) MemoryStats(_ [][]byte, w *resp.Writer) {
	t, m := s.Stats.Collect(), process.ReadMemory()
	earlier := s.MemoryWatch.Look(m.Allocated)
	parts := s.Memory()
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
		{"replication.backlog", parts.BacklogBytes},
		{"clients.slaves", int64(t.Clients.ReplicaBytes)},
		{"clients.normal", int64(t.Clients.MemoryBytes - t.Clients.ReplicaBytes)},
		{"cluster.links", int64(0)},
		{"aof.buffer", int64(parts.AOFBufferBytes)},
		{"lua.caches", int64(parts.ScriptBytes)},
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

// MemoryDoctor answers MEMORY DOCTOR.
func (s *Source) MemoryDoctor(_ [][]byte, w *resp.Writer) {
	t, m := s.Stats.Collect(), process.ReadMemory()
	w.Verbatim("txt", diagnose(m, uint64(t.Bytes), s.MemoryWatch.Look(m.Allocated).Peak))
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

// MallocStats answers with everything that the Go runtime reports about its memory.
func MallocStats(w *resp.Writer) {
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
