package compat_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testenv"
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
			client := goRedis(t, abuseInContainer(t, abuse), nil)
			waitFor(t, "clients and scripts hold at most half of the container", func() bool {
				return infoNumber(t, client, "mem_clients_normal")+infoNumber(t, client, "used_memory_scripts") <= containerBytes/2
			})
			waitFor(t, "the server fits", func() bool { return infoNumber(t, client, "allocator_resident") <= containerBytes })
		})
	}
}

func BenchmarkSmallContainer(b *testing.B) {
	for kind, abuse := range containerAbuses() {
		b.Run(kind, func(b *testing.B) {
			for b.Loop() {
				p := abuseInContainer(b, abuse)
				pid := p.command.Process.Pid
				testenv.Report(b, mebibytes(peakResidentBytes(b, pid)-fileBytes(b, pid)), mebibytes(containerBytes), "MiB-peak")
				p.kill()
			}
		})
	}
}

func abuseInContainer(t testing.TB, abuse func(*process)) *process {
	p := startWithEnv(t, "GOMEMLIMIT="+containerHeap)
	abuse(p)
	pingUntil(p, time.Now())
	return p
}

func containerAbuses() map[string]func(*process) {
	abuses := map[string]func(p *process){
		"hostile connections": openHostile,
		"a script that takes 300 MB to compile": func(p *process) {
			_ = pipeline(p.dial(), encode("SCRIPT", "LOAD", "return a"+strings.Repeat("..a", 300_000)), 1)
		},
		"very many scripts": func(p *process) {
			var b strings.Builder
			for i := range 50_000 {
				b.WriteString(encode("SCRIPT", "LOAD", fmt.Sprint("return ", i)))
			}
			if err := pipeline(p.dial(), b.String(), 50_000); err != nil {
				p.t.Error(err)
			}
		},
		"scripts that want all memory": func(p *process) {
			bodies := greedyScripts
			if heavy {
				bodies = append(bodies, heavyGreedyScripts...)
			}
			for _, body := range bodies {
				if err := pipeline(p.dial(), encode("EVAL", body, "0"), 1); err != nil {
					p.t.Error(err)
				}
			}
		},
	}
	for kind, keep := range greedyClients {
		abuses["clients with "+kind] = func(p *process) {
			for range 3 {
				_ = keep(p.dial()) // fails where the client is evicted
			}
		}
	}
	return abuses
}

// fileBytes returns how much of residentBytes is the program's file, which the kernel can drop.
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
