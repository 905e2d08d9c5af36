package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClockIsSetAheadButNeverBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now().UnixNano()
		var c Clock
		for _, step := range []struct {
			name        string
			do          func()
			now, uptime time.Duration
		}{
			{"start", func() { c.Start(time.Hour) }, time.Hour, 0},
			{"run", func() { time.Sleep(5 * time.Nanosecond) }, time.Hour + 5, 5},
			{"an earlier time", func() { c.NotBefore(start) }, time.Hour + 5, 5},
			{"a later time", func() { c.NotBefore(start + int64(2*time.Hour)) }, 2 * time.Hour, 5},
			{"run on", func() { time.Sleep(2 * time.Nanosecond) }, 2*time.Hour + 2, 7},
		} {
			step.do()
			if now := time.Duration(c.Now() - start); now != step.now || c.Uptime() != step.uptime {
				t.Errorf("%s: at %v after %v, want %v after %v", step.name, now, c.Uptime(), step.now, step.uptime)
			}
			if ahead := c.At(step.uptime+3) - c.Now(); ahead != 3 {
				t.Errorf("%s: At is %d ns ahead, want 3", step.name, ahead)
			}
		}
	})
}
