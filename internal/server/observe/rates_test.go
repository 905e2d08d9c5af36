package observe

import (
	"testing"
	"time"
)

// TestRates: the rates are those of the last second and a half, however often the counters are looked at.
func TestRates(t *testing.T) {
	var r Rates
	c := NewCounters(0)
	if commands, _, _ := r.PerSecond(); commands != 0 {
		t.Error("a rate without samples")
	}
	for i := range 3 * rateSamples {
		now := int64(1 + i*int(rateEvery))
		if i > 0 {
			r.Sample(now-1, &c) // too early
		}
		if taken := min(i, rateSamples); r.taken != taken {
			t.Fatalf("%d samples after %d times", r.taken, i)
		}
		r.Sample(now, &c)
		if r.last().atNanos != now {
			t.Fatal("no sample when it was due at ", i)
		}
		c.Commands += 10
		c.InputBytes += 100
		c.OutputBytes += 1000
	}
	perSecond := float64(time.Second / rateEvery)
	if commands, input, output := r.PerSecond(); commands != 10*perSecond || input != 100*perSecond || output != 1000*perSecond {
		t.Error(commands, input, output)
	}
	for i := range rateSamples {
		r.Sample(int64(1+(3*rateSamples+i)*int(rateEvery)), &c)
	}
	if commands, _, _ := r.PerSecond(); commands != 0 {
		t.Error("the rate of an idle time is", commands)
	}
}

// TestRatesAfterSleep: the first calls after a time without samples count as those of the last second and a half.
func TestRatesAfterSleep(t *testing.T) {
	var r Rates
	c := NewCounters(0)
	c.Commands = 1000
	r.Sample(1, &c)
	now := int64(time.Hour)
	c.Commands += rateSamples - 1
	r.Sample(now, &c)
	if commands, _, _ := r.PerSecond(); commands != float64(time.Second/rateEvery) {
		t.Error(commands, "a second")
	}
	if r.Sample(now+int64(rateEvery)/2, &c); r.last().atNanos != now {
		t.Error("a sample too early")
	}
}
