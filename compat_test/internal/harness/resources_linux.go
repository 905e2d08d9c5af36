package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// PodBytes is the memory limit in deploy/, and PodHeap the collector's limit that cellgate makes of it.
const (
	PodBytes = 256 << 20
	PodHeap  = "GOMEMLIMIT=192MiB"
)

// InLimitedGroup returns the arguments with which a shell runs a program in a new limitedGroup.
func InLimitedGroup(t *testing.T, parent, program string) []string {
	return []string{"-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(limitedGroup(t, parent), "cgroup.procs"), program}
}

// limitedGroup makes a control group of either version with a limit of PodBytes.
func limitedGroup(t *testing.T, parent string) string {
	group, err := os.MkdirTemp(parent, "cellgate")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(group) })
	limit := filepath.Join(group, "memory.max")
	if _, err := os.Stat(limit); err != nil {
		limit = filepath.Join(group, "memory.limit_in_bytes")
	}
	if err := os.WriteFile(limit, fmt.Append(nil, PodBytes), 0); err != nil {
		t.Fatal(err)
	}
	return group
}

// Millis converts a duration to milliseconds.
func Millis(d time.Duration) float64 { return d.Seconds() * 1000 }

// Mebibytes converts bytes to MiB.
func Mebibytes(bytes int) float64 { return float64(bytes) / (1 << 20) }

// ProcessTime returns the processor time of a process.
func ProcessTime(t testing.TB, pid int) (total time.Duration) {
	t.Helper()
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		schedstat, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/schedstat", pid, thread.Name()))
		if err != nil {
			continue // it has ended
		}
		var nanos int64
		if _, err := fmt.Sscan(string(schedstat), &nanos); err != nil {
			t.Fatal(err)
		}
		total += time.Duration(nanos)
	}
	return total
}

// ResidentBytes returns the memory of a process, by Linux's account.
func ResidentBytes(t testing.TB, pid int) int {
	t.Helper()
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		t.Fatal(err)
	}
	var size, resident int
	if _, err := fmt.Sscan(string(statm), &size, &resident); err != nil {
		t.Fatal(err)
	}
	return resident * os.Getpagesize()
}

// PeakResidentBytes returns the most that ResidentBytes has ever been.
func PeakResidentBytes(t testing.TB, pid int) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kibibytes int
	if _, err := fmt.Sscan(peak, &kibibytes); err != nil {
		t.Fatal(err)
	}
	return kibibytes << 10
}
