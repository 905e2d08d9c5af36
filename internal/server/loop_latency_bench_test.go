package server

import (
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// BenchmarkCollectorIsNotHeldUp: a loop that waits in a raw system call should not keep the garbage
// collector from stopping the world, since the collector's signal interrupts the wait. If it did,
// every collection would take as long as the loop waits.
func BenchmarkCollectorIsNotHeldUp(b *testing.B) {
	c := dial(b, startRealTimeServer(b, func(c *Config) { c.Shards = 4 }))
	quickest := time.Hour
	for b.Loop() {
		for range 40 {
			c.run("CL.THROTTLE k 15 30 60") // from now the loop waits raw until netio.IdleAfter has passed
			began := time.Now()
			runtime.GC()
			quickest = min(quickest, time.Since(began))
		}
	}
	testenv.Report(b, quickest.Seconds()*1000, netio.IdleAfter.Seconds()*1000/2, "ms-quickest")
}

// BenchmarkBystander measures one client's calls while ten others keep the server busy. The clients
// share the server's process, so the targets are loose.
func BenchmarkBystander(b *testing.B) {
	for _, load := range []struct {
		name, request string
		reads         bool
	}{
		{"watches", wideCommand("WATCH", 20_000) + encode("UNWATCH"), true},
		{"pipelines", strings.Repeat(encode("CL.THROTTLE", "busy", "15", "30", "60"), 1000), true},
		{"unread replies", encode("ECHO", strings.Repeat("x", 10_000)), false},
	} {
		for _, frontEnd := range netio.FrontEnds() {
			b.Run(load.name+"/"+frontEnd, func(b *testing.B) {
				s := startRealTimeServer(b, func(c *Config) { c.IO, c.Shards = frontEnd, 1 })
				for range 10 {
					other := dial(b, s)
					go flood(other, load.request)
					if load.reads {
						go io.Copy(io.Discard, other)
					}
				}
				c := dial(b, s)
				var millis []float64
				for b.Loop() {
					for range testenv.Size(20, 100) {
						time.Sleep(5 * time.Millisecond)
						began := time.Now()
						c.run("CL.THROTTLE k 15 30 60")
						millis = append(millis, time.Since(began).Seconds()*1000)
					}
				}
				slices.Sort(millis)
				testenv.Report(b, millis[len(millis)/2], 200, "ms-median")
				testenv.Report(b, slices.Max(millis), 1000, "ms-longest")
			})
		}
	}
}
