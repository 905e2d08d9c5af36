package main

import (
	"encoding/xml"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/calendar"
)

func TestPlotIsCurrent(t *testing.T) {
	committed, err := os.ReadFile("../../docs/algorithms.svg")
	if err != nil {
		t.Fatal(err)
	}
	if drawn, err := draw(); err != nil || drawn != string(committed) {
		t.Errorf("docs/algorithms.svg is not what the code draws (error: %v): run make plot", err)
	}
}

func TestPeak(t *testing.T) {
	if most, from := peak([]time.Duration{0, 10, 10, 19, 20}, 10); most != 3 || from != 10 {
		t.Errorf("%d from %d, want 3 from 10", most, from)
	}
}

func mustAdmit(t *testing.T, decide decider, calls []time.Duration) []time.Duration {
	t.Helper()
	starts, err := admit(decide, calls)
	if err != nil {
		t.Fatal(err)
	}
	return starts
}

// The worst bursts of docs/reference/algorithms.md are reached, and never exceeded, by two kinds of traffic:
// a few calls followed by a flood, with every choice of their times on a grid, and random bursts.
func TestWorstBurst(t *testing.T) {
	const count, maxBurst, tick = 4, 2, period / 12
	var patterns [][]time.Duration
	for early := time.Duration(0); early < period; early += tick {
		for flood := early; flood <= early+period; flood += tick {
			for n := range count {
				calls := slices.Repeat([]time.Duration{early}, n)
				for at := flood; at < flood+2*period; at += tick {
					calls = append(calls, slices.Repeat([]time.Duration{at}, count)...)
				}
				patterns = append(patterns, calls)
			}
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		var calls []time.Duration
		for at := time.Duration(0); at < 10*period; at += time.Duration(random.Int64N(int64(period) >> random.IntN(4))) {
			calls = append(calls, slices.Repeat([]time.Duration{at}, 1+random.IntN(count))...)
		}
		patterns = append(patterns, calls)
	}
	for _, test := range []struct {
		name             string
		decide           decider
		inPeriod, atOnce int
	}{
		{"GCRA", throttle(bucket(maxBurst, count)), count + maxBurst, maxBurst + 1},
		{"WINDOW", throttle(window(gcra.Fixed, count)), 2 * count, 2 * count},
		{"INCR", counter(count), 2*count - 1, 2*count - 1},
		{"SLIDING", throttle(window(gcra.Sliding, count)), 2*count - 1, count},
		{"LOG", throttle(window(gcra.Log, count)), count, count},
		{"SCHEDULE", schedule(bucket(maxBurst, count), period), count + maxBurst, maxBurst + 1},
		{"permits, calls of a tick", permits(count, tick), count * int(period/tick), 2 * count},
	} {
		inPeriod, atOnce := 0, 0
		for _, calls := range patterns {
			starts := mustAdmit(t, test.decide, calls)
			most, _ := peak(starts, period)
			inPeriod = max(inPeriod, most)
			most, _ = peak(starts, tick+1) // less than a token's time, and enough to span a window's end
			atOnce = max(atOnce, most)
		}
		if inPeriod != test.inPeriod || atOnce != test.atOnce {
			t.Errorf("%s: %d in a period and %d at once, want %d and %d", test.name, inPeriod, atOnce, test.inPeriod, test.atOnce)
		}
	}
}

// A day of 23 hours fits into 24 with both of its ends, and February into 30 days.
func TestWorstBurstOfCalendar(t *testing.T) {
	const count, day = 4, 24 * time.Hour
	for _, test := range []struct {
		calendar, begins string
		lasts, span      time.Duration
		want             int
	}{
		{"DAY@Europe/Berlin", "2026-03-28T00:00:00+01:00", day, day, 2 * count},
		{"DAY@Europe/Berlin", "2026-03-29T00:00:00+01:00", day - time.Hour, day, 3 * count},
		{"MONTH", "2026-02-01T00:00:00Z", 28 * day, 28 * day, 2 * count},
		{"MONTH", "2026-02-01T00:00:00Z", 28 * day, 30 * day, 3 * count},
	} {
		limit := window(gcra.Fixed, count)
		begins, err := time.Parse(time.RFC3339, test.begins)
		if err == nil {
			limit.Calendar, err = calendar.Parse([]byte(test.calendar))
		}
		if err != nil {
			t.Fatal(err)
		}
		var calls []time.Duration
		for _, at := range []time.Duration{-1, 0, test.lasts - 1, test.lasts} {
			calls = append(calls, slices.Repeat([]time.Duration{begins.Sub(origin) + at}, count+1)...)
		}
		if got, _ := peak(mustAdmit(t, throttle(limit), calls), test.span); got != test.want {
			t.Errorf("%s from %s: %d in %v, want %d", test.calendar, test.begins, got, test.span, test.want)
		}
	}
}

func TestLatencyPlot(t *testing.T) {
	const head = "# A & B\nserver,calls_per_second,p50_us,p99_us,p999_us\n"
	svg, err := drawLatency(head + "\"a, <b>\",25000,1,999,2000\n\"a, <b>\",50000,9e6,9e6,9e6\nc,25000,5,1000,5000\n")
	if err != nil {
		t.Fatal(err)
	}
	var picture struct {
		Texts []string `xml:"text"`
	}
	if err := xml.Unmarshal([]byte(svg), &picture); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"A & B", "a, <b>", "p99 under 1 ms up to 25k", "c", "p99 of 1.0 ms at 25k", "1 ms"} {
		if !slices.Contains(picture.Texts, want) {
			t.Errorf("want %q in %q", want, picture.Texts)
		}
	}
	for _, bad := range []string{"", head, head + "a,1,2\n", head + "a,x,1,1,1\n", head + "a,0,1,1,1\n", head + "a,1,NaN,1,1\n", "a,b\n1,2\n"} {
		if _, err := drawLatency(bad); err == nil {
			t.Errorf("%q was drawn", bad)
		}
	}
}

// The README's plot is drawn from its points, and has a peer beside cellserver in each setup.
func TestLatencyPlotComparesLikeWithLike(t *testing.T) {
	points, pointsErr := os.ReadFile("../../docs/latency.csv")
	committed, plotErr := os.ReadFile("../../docs/latency.svg")
	_, curves, err := readCurves(string(points))
	if err := errors.Join(pointsErr, plotErr, err); err != nil {
		t.Fatal(err)
	}
	if drawn, _ := drawLatency(string(points)); drawn != string(committed) {
		t.Error("docs/latency.svg is not what the code draws from docs/latency.csv")
	}
	var names []string
	for _, c := range curves {
		names = append(names, c.server)
	}
	if want := []string{"cellserver, bare", "Redis + redis-cell, bare", "cellserver, deployed", "Redis + redis-cell, deployed"}; !slices.Equal(names, want) {
		t.Errorf("curves %q, want %q", names, want)
	}
}
