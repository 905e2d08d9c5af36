package server

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/config"
)

// TestRest: while no client calls, the loops wait for something to happen, and what time brings happens all the same: keys die and are
// reclaimed, on all shards, a save point takes its snapshot, and clients that were silent for too long are disconnected.
func TestRest(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		t.Parallel()
		s := startRealTimeServer(t, func(c *Config) {
			configure(c)
			c.Save, c.TimeoutSeconds = []config.SavePoint{{Seconds: 6, Changes: 1}}, 5
		})
		c := dial(t, s)
		const keys = 100
		for i := range keys {
			c.do("CL.THROTTLE", fmt.Sprint("k", i), "0", "1", "4")
		}
		eventually(t, "all loops rest", func() bool {
			for _, l := range s.loops {
				if !l.rests.Load() {
					return false
				}
			}
			return true
		})
		if snapshotsTaken(s) > 0 {
			t.Log("the machine was so slow that the snapshot came before the loops rested")
		}
		eventually(t, "all keys are reclaimed", func() bool { return s.stats.Collect().Engine.Expired == keys })
		c.closed()
		eventually(t, "a snapshot is taken", func() bool { return snapshotsTaken(s) == 1 })
	})
}

func snapshotsTaken(s *Server) uint64 {
	return s.store.Snapshots.Status().Count
}

// TestRestEnds: the goroutines that stand by go on as soon as a loop has work again.
func TestRestEnds(t *testing.T) {
	synctest.Test(t, testRestEnds)
}

func testRestEnds(t *testing.T) {
	began := time.Now()
	s := &Server{lifetime: lifetime{stopped: make(chan struct{})}}
	time.AfterFunc(10*time.Millisecond, s.bustle.goesOn)
	if !s.standBy(time.Hour, time.Hour) {
		t.Error("the loops have not ended")
	}
	if !s.standBy(time.Millisecond, time.Hour) {
		t.Error("the loops have not ended")
	}
	if waited := time.Since(began); waited != 11*time.Millisecond {
		t.Error("waited for", waited)
	}
	close(s.stopped)
	if s.standBy(time.Hour, time.Hour) {
		t.Error("the loops have ended")
	}
}

// TestLoopWakesAfterScript: a loop that had to wait for its shard during a long script can have been woken then, and has done nothing since. It
// still wakes up for later messages.
func TestLoopWakesAfterScript(t *testing.T) {
	parallel(t)
	l := startServer(t, nil).loops[0]
	l.post(&envelope{Deliver: func(l *loop) {
		l.woken.Store(true) // as busyPass may leave it
		l.workedNs = 0
	}})
	time.Sleep(20 * time.Millisecond) // until the loop rests
	delivered := make(chan struct{})
	l.post(&envelope{Deliver: func(*loop) { close(delivered) }})
	select {
	case <-delivered:
	case <-time.After(patience):
		t.Error("nobody can wake the loop")
	}
}
