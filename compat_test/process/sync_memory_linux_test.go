package process_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// BenchmarkSyncMemory reports the whole peak resident memory of a sync, divided by its rows. The
// export has IDs as long as UUIDs, timestamps, time zones and a wide column that is ignored.
func BenchmarkSyncMemory(b *testing.B) {
	const targetBytes = 300
	rows, note := testenv.Size(250_000, 500_000), strings.Repeat("x", 300)
	for name, start := range map[string]harness.StoreStarter{"single": harness.StartSingleStore, "cluster": harness.StartClusterStore} {
		b.Run(name, func(b *testing.B) {
			url := "--url=" + start(b, withPlans(b)...)[0].URL()
			for _, step := range []struct {
				name, cells string
				flags       []string
			}{
				{"new", "team,2026-01-15T10:00:00Z", nil},
				{"unchanged", "team,2026-01-15T10:00:00Z", nil},
				{"dry-run", "pro,2026-01-20T10:00:00Z", []string{"--dry-run"}},
				{"changed", "pro,2026-01-20T10:00:00Z", nil},
				{"removed", ",", nil},
			} {
				peak := peakOfSync(b, append(step.flags, url, fmt.Sprint("--max-changes=", rows)), func(file io.Writer) {
					fmt.Fprintln(file, "customer_id,plan,cycle,zone,note")
					for i := range rows {
						fmt.Fprintf(file, "customer-%027d,%s,America/New_York,%s\r\n", i, step.cells, note)
					}
				})
				testenv.Report(b, float64(peak)/float64(rows), targetBytes, "B/row-"+step.name)
			}
		})
	}
}

// peakOfSync returns the peak resident bytes of a sync. It follows the kernel's record of the peak
// until the process ends, because the figure from wait would include the memory of the parent.
func peakOfSync(b *testing.B, flags []string, export func(file io.Writer)) (peak int) {
	command := testenv.Command(harness.Binary(b, false), append([]string{"sync", "-"}, flags...)...)
	command.Stderr = os.Stderr
	pipe, err := command.StdinPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		b.Fatal(err)
	}
	file := bufio.NewWriter(pipe)
	export(file)
	file.Flush()
	pipe.Close()
	for range time.Tick(5 * time.Millisecond) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", command.Process.Pid))
		_, figure, isRunning := bytes.Cut(status, []byte("VmHWM:"))
		if !isRunning {
			break
		}
		fmt.Sscan(string(figure), &peak)
	}
	if err := command.Wait(); err != nil || peak == 0 {
		b.Fatalf("%v, with a peak of %d KiB", err, peak)
	}
	return peak << 10
}
