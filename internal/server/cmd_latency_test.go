package server

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/resp"
)

// TestLatencyEvents: a slow command is an event, from the threshold on.
func TestLatencyEvents(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, func(c *Config) {
			configure(c)
			c.LatencyMonitorThresholdMillis, c.EnableDebugCommand = 1000, debugForAll
		})
		c := dial(t, s)
		dialogue{{"DEBUG SLEEP 0.02", "OK"}, {"LATENCY LATEST", "[]"}, {"LATENCY DOCTOR", `"Nothing has taken 1000 ms*"`}}.run(t, c)
		dialogue{
			{"CONFIG SET latency-monitor-threshold 20", "OK"},
			{"DEBUG SLEEP 0.02", "OK"},
			{"LATENCY LATEST", `[*["command" * * *]*]`},
			{"LATENCY HISTORY command", "[[* *]*]"},
			{"LATENCY GRAPH command", `"command - high * ms, low * ms (all time high * ms)\n----*#*s*\n"`},
			{"LATENCY DOCTOR", `"*. command: 1 latency spikes *"`},
			{"LATENCY RESET command", "1"},
			{"LATENCY HISTORY command", "[]"},
		}.run(t, c)
	})
}

// TestStopOfAllLoops: DEBUG SLEEP holds every shard, and no loop serves a connection without its shard.
func TestStopOfAllLoops(t *testing.T) {
	s := newServer(t, func(c *Config) { c.Shards = 4 })
	cleanUp(t, s.listeners.Close)
	l := s.loops[0]
	synctest.Test(t, func(t *testing.T) {
		free := func() (n int) {
			synctest.Wait()
			for _, i := range s.shards.All() {
				if s.shards.At(i).Borrow() {
					s.shards.At(i).GiveBack()
					n++
				}
			}
			return n
		}
		for _, other := range s.loops[1:] {
			other.shard.Release()
		}
		go debugSleep(l, nil, bytes.Fields([]byte("DEBUG SLEEP 0.3")), &resp.Writer{})
		time.Sleep(299 * time.Millisecond)
		if n := free(); n != 0 {
			t.Errorf("%d shards are free during the sleep", n)
		}
		time.Sleep(time.Millisecond)
		if n := free(); n != 3 {
			t.Errorf("%d shards of the other loops are free after the sleep", n)
		}
	})
}
