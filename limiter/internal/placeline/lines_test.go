package placeline

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPlaceFreedDuringARefusalIsAskedForAtOnce(t *testing.T) {
	for _, holder := range []string{"has waited", "has not waited"} {
		synctest.Test(t, func(t *testing.T) {
			var lines Lines
			names := []string{"jobs"}
			lines.Arrive(time.Hour).Leave(Place{Name: "jobs", Holder: "has waited"})
			w := lines.Arrive(time.Hour)
			w.Stand(names)
			lines.Freed("jobs", holder)
			w.Refused("jobs")
			if _, called := w.Stand(names); called != nil {
				t.Errorf("the call sleeps, although one that %s has freed a place", holder)
			}
			w.Leave()
			lines.Freed("jobs", "has waited")
			time.Sleep(2 * idleTime)
			lines.mu.Lock()
			defer lines.mu.Unlock()
			if len(lines.lines) != 0 {
				t.Error("an idle line is kept")
			}
		})
	}
}

// Otherwise, each yield that a process loses to another would lower its chance of the next.
func TestProcessThatHasLostTenYieldsStillSeesTheNext(t *testing.T) {
	const job = time.Second
	now := time.Now()
	l := line{jobTime: job, movedAt: now.Add(-20 * job)}
	l.noteFree(0, now)
	if pause := l.pollAt.Sub(now); pause >= job/yieldDivisor {
		t.Errorf("it polls after %v", pause)
	}
}
