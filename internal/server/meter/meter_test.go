package meter

import (
	"testing"
	"time"
)

const millis = int64(time.Millisecond)

func TestCounter(t *testing.T) {
	var c Counter
	for now := int64(0); now < 5000*millis; now += 10 * millis {
		c.Add(now, 10)
	}
	for now, want := range map[int64]float64{4999: 1000, 5000: 1000, 5800: 500, 6600: 0, 3_600_000: 0} {
		if total, rate := c.Read(now * millis); total != 5000 || rate != want {
			t.Errorf("at %d ms: %d in all, %v a second, want %v", now, total, rate, want)
		}
	}
	c.Reset()
	if total, rate := c.Read(5000 * millis); total != 0 || rate != 0 {
		t.Errorf("after a reset: %d in all, %v a second", total, rate)
	}
}

func TestStopwatch(t *testing.T) {
	var s Stopwatch
	expect := func(now int64, wantTotal, wantCurrent time.Duration) {
		t.Helper()
		if total, current := s.Read(now); total != wantTotal || current != wantCurrent {
			t.Errorf("at %d: %d in all, %d now, want %d, %d", now, total, current, wantTotal, wantCurrent)
		}
	}
	s.Set(5, false)
	s.Set(10, true)
	s.Set(12, true)
	expect(15, 5, 5)
	s.Set(20, false)
	expect(30, 10, 0)
	s.Set(40, true)
	expect(39, 10, 0)
	expect(43, 13, 3)
	s.Reset(50)
	expect(52, 2, 2)
}
