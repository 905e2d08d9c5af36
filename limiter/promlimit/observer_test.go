package promlimit_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/internal/shadow"
	"github.com/cellserver/cellserver/limiter/promlimit"
)

var errStore = errors.New("store failed")

func status(name string, source limiter.Source, exceeded bool) limiter.Status {
	return limiter.Status{Limit: limiter.Limit{Name: name, Key: "secret"}, Source: source, Exceeded: exceeded}
}

func allowed(name string) limiter.Decision {
	limits := []limiter.Status{status(name, limiter.SourceStore, false)}
	return limiter.Decision{Allowed: true, Source: limiter.SourceStore, Limits: limits}
}

// series returns the values of a metric by their label values. For a histogram it is the count.
func series(t *testing.T, o *promlimit.Observer, name string) map[string]float64 {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(o)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]float64{}
	for _, family := range families {
		if family.GetName() != "cellserver_limiter_"+name {
			continue
		}
		for _, m := range family.Metric {
			var labels []string
			for _, pair := range m.Label {
				labels = append(labels, pair.GetValue())
			}
			values[strings.Join(labels, " ")] = m.Counter.GetValue() + m.Gauge.GetValue() +
				float64(m.Histogram.GetSampleCount())
		}
	}
	return values
}

func expect(t *testing.T, o *promlimit.Observer, name string, want map[string]float64) {
	t.Helper()
	if got := series(t, o, name); !maps.Equal(got, want) {
		t.Errorf("%s: got %v, want %v", name, got, want)
	}
}

func TestDecisions(t *testing.T) {
	type statuses = []limiter.Status
	const store, local, closed = limiter.SourceStore, limiter.SourceLocal, limiter.SourceFailClosed
	for name, test := range map[string]struct {
		d           limiter.Decision
		series      []string // with ? for the result
		result      string
		storeErrors float64
	}{
		"allowed": {
			limiter.Decision{Allowed: true, Source: local, Limits: statuses{status("a", local, false), status("b", local, false)}},
			[]string{"a ? local", "b ? local"}, "allowed", 0,
		},
		"limited": {
			limiter.Decision{Source: store, Limits: statuses{status("a", store, true), status("b", store, false), status("c", store, true)}},
			[]string{"a ? store", "c ? store"}, "limited", 0,
		},
		"limited in an outage": {
			limiter.Decision{Source: local, Err: errStore, Limits: statuses{status("a", local, true), status("b", closed, false)}},
			[]string{"a ? local"}, "limited", 1,
		},
		"failed open": {
			limiter.Decision{Allowed: true, Source: limiter.SourceFailOpen, Err: errStore, Limits: statuses{status("a", limiter.SourceFailOpen, false)}},
			[]string{"a ? fail_open"}, "allowed", 1,
		},
		"failed closed": {
			limiter.Decision{Source: closed, Err: errStore, Limits: statuses{status("a", closed, false), status("b", local, false)}},
			[]string{"a ? fail_closed"}, "failed", 1,
		},
		"cancelled": {
			limiter.Decision{Err: context.Canceled, Limits: statuses{status("a", limiter.SourceNone, false)}},
			[]string{"a ? none"}, "failed", 0,
		},
		"unknown source": {
			limiter.Decision{Allowed: true, Source: 99, Limits: statuses{status("a", 99, false)}},
			[]string{"a ? Source(99)"}, "allowed", 0,
		},
		"no limits": {limiter.Decision{Allowed: true, Decisive: -1}, nil, "", 0},
	} {
		t.Run(name, func(t *testing.T) {
			o := promlimit.New(promlimit.Config{})
			o.ObserveDecision(t.Context(), test.d, time.Millisecond)
			o.ObserveDecision(t.Context(), test.d, time.Millisecond)
			o.ObserveDecision(shadow.Mark(t.Context()), test.d, time.Millisecond)
			want := map[string]float64{}
			for _, labels := range test.series {
				want[strings.Replace(labels, "?", test.result, 1)] = 2
				want[strings.Replace(labels, "?", "shadow_"+test.result, 1)] = 1
			}
			expect(t, o, "decisions_total", want)
			expect(t, o, "store_errors_total", map[string]float64{"": 3 * test.storeErrors})
			expect(t, o, "decision_duration_seconds", map[string]float64{test.d.Source.String(): 3})
		})
	}
}

func TestStoreIsDown(t *testing.T) {
	o, address := promlimit.New(promlimit.Config{}), testenv.Address(testenv.FreePort(t))
	l, err := limiter.New(limiter.Config{URL: "redis://" + address, Observer: o, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, mode := range []limiter.FailureMode{limiter.FailLocal, limiter.FailOpen, limiter.FailClosed} {
		l.Allow(t.Context(), limiter.Limit{Name: "a", Count: 1, Period: time.Hour, OnFailure: mode})
	}
	l.Allow(t.Context(), limiter.Limit{Name: "invalid"})
	expect(t, o, "decisions_total", map[string]float64{
		"a allowed local": 1, "a allowed fail_open": 1, "a failed fail_closed": 1, "invalid failed none": 1,
	})
	expect(t, o, "store_errors_total", map[string]float64{"": 3})
	expect(t, o, "degraded", map[string]float64{address: 1})
}

func TestNamesAreBounded(t *testing.T) {
	o, longest := promlimit.New(promlimit.Config{MaxNames: 4}), strings.Repeat("x", 256)
	for _, name := range []string{"", longest + "x", longest, "a", "\xff", "\xfe", "b", "c", "a"} {
		o.ObserveDecision(t.Context(), allowed(name), 0)
	}
	o.ObserveDecision(shadow.Mark(t.Context()), allowed("a"), 0)
	expect(t, o, "decisions_total", map[string]float64{
		longest + " allowed store": 1,
		"a allowed store":          2,
		"a shadow_allowed store":   1,
		"\uFFFD allowed store":     2,
		"_other allowed store":     4,
	})
}

func TestConcurrentNames(t *testing.T) {
	o := promlimit.New(promlimit.Config{})
	var wg sync.WaitGroup
	for worker := range 8 {
		wg.Go(func() {
			for i := range 200 {
				o.ObserveDecision(t.Context(), allowed(strconv.Itoa(i+worker*50)), 0)
				o.ObserveHealth("a:1", errStore)
			}
			testutil.CollectAndCount(o)
		})
	}
	wg.Wait()
	values, sum := series(t, o, "decisions_total"), 0.0
	for _, value := range values {
		sum += value
	}
	if len(values) != 101 || sum != 1600 {
		t.Errorf("%v decisions in %d series, want 1600 in 101", sum, len(values))
	}
}

func TestDegraded(t *testing.T) {
	o := promlimit.New(promlimit.Config{})
	o.ObserveHealth("a:1", errStore)
	o.ObserveHealth("\xff:1", errStore)
	o.ObserveHealth("\xff:1", nil)
	expect(t, o, "degraded", map[string]float64{"a:1": 1, "\uFFFD:1": 0})

	for port := range 254 {
		o.ObserveHealth("b:"+strconv.Itoa(port), nil)
	}
	if n := len(series(t, o, "degraded")); n != 256 {
		t.Errorf("%d addresses, want 256", n)
	}
	o.ObserveHealth("c:1", errStore)
	expect(t, o, "degraded", map[string]float64{"a:1": 1, "c:1": 1})
}

func TestNoAllocationOnceWarm(t *testing.T) {
	o, ctx := promlimit.New(promlimit.Config{MaxNames: 2}), shadow.Mark(t.Context())
	for _, name := range []string{"a", "\xff", "overflow"} {
		d := allowed(name)
		if n := testing.AllocsPerRun(100, func() { o.ObserveDecision(ctx, d, time.Millisecond) }); n != 0 {
			t.Errorf("%q: %v allocations", name, n)
		}
	}
}

func TestMetricsFollowConventions(t *testing.T) {
	o := promlimit.New(promlimit.Config{})
	o.ObserveDecision(t.Context(), allowed("a"), 0)
	o.ObserveHealth("a:1", errStore)
	if problems, err := testutil.CollectAndLint(o); err != nil || len(problems) > 0 {
		t.Errorf("%v, %v", problems, err)
	}
}
