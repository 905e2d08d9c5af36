package process_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A server that GOMEMLIMIT tells containerHeap takes itself to be in a container of containerBytes, so the test needs no right to make
// control groups. What the kernel would kill it for is memory that belongs to no file.
const (
	containerBytes = 64 << 20
	containerHeap  = "56MiB"
)

// TestSmallContainer: in a container of 64 MB, whatever clients try, the server answers others and
// the memory that it accounts for fits.
func TestSmallContainer(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for kind, abuse := range containerAbuses() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			client := harness.GoRedis(t, abuseInContainer(t, abuse), nil)
			harness.WaitFor(t, "clients and scripts hold at most half of the container", func() bool {
				return harness.InfoNumber(t, client, "mem_clients_normal")+harness.InfoNumber(t, client, "used_memory_scripts") <= containerBytes/2
			})
			harness.WaitFor(t, "the server fits", func() bool { return harness.InfoNumber(t, client, "allocator_resident") <= containerBytes })
		})
	}
}

func BenchmarkSmallContainer(b *testing.B) {
	for kind, abuse := range containerAbuses() {
		b.Run(kind, func(b *testing.B) {
			for b.Loop() {
				p := abuseInContainer(b, abuse)
				pid := p.Command.Process.Pid
				testenv.Report(b, harness.Mebibytes(harness.PeakResidentBytes(b, pid)-fileBytes(b, pid)), harness.Mebibytes(containerBytes), "MiB-peak")
				p.Kill()
			}
		})
	}
}

func abuseInContainer(t testing.TB, abuse func(*harness.Process)) *harness.Process {
	p := harness.StartWithEnv(t, "GOMEMLIMIT="+containerHeap)
	abuse(p)
	harness.PingUntil(p, time.Now())
	return p
}

func containerAbuses() map[string]func(*harness.Process) {
	abuses := map[string]func(p *harness.Process){
		"hostile connections": openHostile,
		"a script that takes 300 MB to compile": func(p *harness.Process) {
			_ = harness.Pipeline(p.Dial(), harness.Encode("SCRIPT", "LOAD", "return a"+strings.Repeat("..a", 300_000)), 1)
		},
		"very many scripts": func(p *harness.Process) {
			var b strings.Builder
			for i := range 50_000 {
				b.WriteString(harness.Encode("SCRIPT", "LOAD", fmt.Sprint("return ", i)))
			}
			if err := harness.Pipeline(p.Dial(), b.String(), 50_000); err != nil {
				p.T.Error(err)
			}
		},
		"scripts that want all memory": func(p *harness.Process) {
			bodies := greedyScripts
			if harness.Heavy {
				bodies = append(bodies, heavyGreedyScripts...)
			}
			for _, body := range bodies {
				if err := harness.Pipeline(p.Dial(), harness.Encode("EVAL", body, "0"), 1); err != nil {
					p.T.Error(err)
				}
			}
		},
	}
	for kind, keep := range greedyClients {
		abuses["clients with "+kind] = func(p *harness.Process) {
			for range 3 {
				_ = keep(p.Dial()) // fails where the client is evicted
			}
		}
	}
	return abuses
}

// fileBytes returns how much of ResidentBytes is the program's file, which the kernel can drop.
func fileBytes(t testing.TB, pid int) int {
	t.Helper()
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		t.Fatal(err)
	}
	var size, resident, shared int
	if _, err := fmt.Sscan(string(statm), &size, &resident, &shared); err != nil {
		t.Fatal(err)
	}
	return shared * os.Getpagesize()
}
