package boottime

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestBootTime: it is what the system says, also when the machine has slept since the last reading, or somebody has set the time.
func TestBootTime(t *testing.T) {
	system := func() time.Duration {
		var now unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil {
			t.Fatal(err)
		}
		return time.Duration(now.Nano())
	}
	isRight := func() bool { // some time is lost between the readings
		for range 100 {
			if before, got, after := system(), systemBootTime(), system(); got > before-readingTakes && got < after+readingTakes {
				return true
			}
		}
		return false
	}
	for range 300 {
		if !isRight() {
			t.Fatal("bootTime differs from the system's clock")
		}
		time.Sleep(time.Millisecond)
	}
	for _, slept := range []time.Duration{time.Hour, 2 * readingTolerance, -time.Hour} {
		now := time.Now()
		lastBootReading.Store(&bootReading{system() - slept, now, now.Add(-slept).UnixNano()})
		if !isRight() {
			t.Errorf("bootTime overlooks that the machine has slept for %v", slept)
		}
	}
}

func BenchmarkBootTime(b *testing.B) {
	for b.Loop() {
		systemBootTime()
	}
}
