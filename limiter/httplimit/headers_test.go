package httplimit_test

import (
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dunglas/httpsfv"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

func TestPolicy(t *testing.T) {
	for want, lim := range map[string]limiter.Limit{
		`"a";q=100;w=60`:                  {Name: "a", Count: 100, Burst: 5, Period: time.Minute},
		`"a";q=50;w=1`:                    {Name: "a", Count: 5, Period: 100 * time.Millisecond},
		`"a";q=2;w=3`:                     {Name: "a", Count: 1, Period: 1500 * time.Millisecond},
		`"a";q=1000;w=7`:                  {Name: "a", Count: 1, Period: 7 * time.Millisecond},
		`"\"\\ %0A%C3%A9%25";q=1;w=1`:     {Name: "\"\\ \né%", Count: 1, Period: time.Second},
		`"a";q=999999999999999;w=8640000`: {Name: "a", Count: 1e15, Period: 2400 * time.Hour},
	} {
		h := wrap(t, httplimit.Config{Limits: []limiter.Limit{lim}}, hello)
		expect(t, serve(h, request()), 200, "RateLimit-Policy", want)
	}
}

func TestSeveralLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := wrap(t, httplimit.Config{
			Limits: []limiter.Limit{
				{Name: "day", Count: 100, Period: 24 * time.Hour, Algorithm: limiter.Window},
				{Name: "burst", Count: 1, Burst: 2, Period: 10 * time.Second},
			},
			Responder: httplimit.Responder{DeltaReset: true},
		}, hello)
		serve(h, request())
		time.Sleep(3500 * time.Millisecond)
		serve(h, request())
		w := serve(h, request())
		expect(t, w, 429,
			"RateLimit-Policy", `"day";q=100;w=86400, "burst";q=1;w=10`,
			"RateLimit", `"day";r=98;t=86397;a=98;w=86397, "burst";r=0;t=7;a=0;w=7`,
			"X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "0", "X-RateLimit-Reset", "17")
		if wait := w.Header().Get("Retry-After"); wait != "7" && wait != "8" {
			t.Errorf("Retry-After %q, want 7 or 8", wait)
		}
	})
}

func TestResetInUnixTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		midnight := time.Now().Unix()
		time.Sleep(10*time.Second + 234567*time.Microsecond)
		for algorithm, seconds := range map[limiter.Algorithm]int64{limiter.GCRA: 71, limiter.Window: 60} {
			limits := []limiter.Limit{{Name: "a", Count: 1, Period: time.Minute, Algorithm: algorithm}}
			expect(t, serve(wrap(t, httplimit.Config{Limits: limits}, hello), request()), 200,
				"X-RateLimit-Reset", strconv.FormatInt(midnight+seconds, 10))
		}
	})
}

// A handler may add a line to any of the fields.
func TestFieldsAreIndependent(t *testing.T) {
	h := http.Header{}
	httplimit.Responder{}.SetHeaders(h, limiter.Decision{Allowed: true, Limits: []limiter.Status{
		{Limit: limiter.Limit{Name: "a", Count: 5, Burst: 5, Period: time.Second}, Source: limiter.SourceStore, Remaining: 4},
	}})
	want := h.Clone()
	for field := range want {
		h.Add(field, "more")
		want.Add(field, "more")
	}
	if len(h) != 5 || !maps.EqualFunc(h, want, slices.Equal) {
		t.Errorf("got %v, want %v", h, want)
	}
}

func TestDecisionWithoutLimits(t *testing.T) {
	h := http.Header{}
	httplimit.Responder{}.SetHeaders(h, newLimiter(t, limiter.Config{}).Allow(t.Context()))
	if len(h) > 0 {
		t.Errorf("got %v", h)
	}
}

// The fields parse for any name and figures, and the name can be recovered from them.
func FuzzFields(f *testing.F) {
	for _, name := range []string{"a", `"`, `\`, `a", "b";q=1`, "a\r\nSet-Cookie: x", "é", "\x00\x7f\xff", "%41", " "} {
		f.Add(name, int64(5), int64(100), int64(4), int64(time.Second))
	}
	f.Add("a", int64(1e15), int64(1e9+1), int64(math.MaxInt64), int64(math.MaxInt64))
	f.Add("a", int64(1), int64(1), int64(-1), int64(-1))
	f.Add("invalid", int64(-45), int64(174), int64(0), int64(0))
	f.Fuzz(func(t *testing.T, name string, count, periodMs, remaining, reset int64) {
		lim := limiter.Limit{
			Name: name, Count: count, Burst: count, Cost: 1, Period: time.Duration(periodMs) * time.Millisecond,
		}
		s := limiter.Status{Limit: lim}
		want := 0
		if limiter.Validate(lim) == nil {
			s.Source, s.Remaining, s.ResetAfter, want = limiter.SourceStore, remaining, time.Duration(reset), 1
		}
		h := http.Header{}
		for range 2 {
			httplimit.Responder{}.SetHeaders(h, limiter.Decision{Allowed: true, Limits: []limiter.Status{s}})
		}
		for field, required := range map[string]string{"RateLimit-Policy": "q", "RateLimit": "a"} {
			list, err := httpsfv.UnmarshalList(h.Values(field))
			if err != nil || len(list) != want {
				t.Fatalf("%s: %q has %d items, want %d: %v", field, h.Values(field), len(list), want, err)
			}
			for _, member := range list {
				item := member.(httpsfv.Item)
				if got, err := url.PathUnescape(item.Value.(string)); err != nil || got != name {
					t.Errorf("%s: the name is %q, want %q: %v", field, got, name, err)
				}
				if _, ok := item.Params.Get(required); !ok {
					t.Errorf("%s: %q lacks %s", field, h.Get(field), required)
				}
				for _, key := range item.Params.Names() {
					value, _ := item.Params.Get(key)
					if n, ok := value.(int64); !ok || n < 0 || n == 0 && key != "r" && key != "a" {
						t.Errorf("%s: %s is %v", field, key, value)
					}
				}
			}
		}
	})
}

// A bubble's time begins on 1 January 2000, in a leap year.
func TestCalendarHeaders(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		plan := limiter.Limit{Name: "plan", Count: 9, Algorithm: limiter.Window, Calendar: limiter.Month, Zone: berlin}
		for month, hours := range []int{31 * 24, 29 * 24, 31*24 - 1} {
			end := time.Date(2000, time.Month(month+2), 1, 0, 0, 0, 0, berlin)
			time.Sleep(time.Until(end) - 90*time.Second)
			l := newLimiter(t, limiter.Config{})
			h := wrapWith(t, l, httplimit.Config{Limits: []limiter.Limit{plan}}, hello)
			expect(t, serve(h, request()), 200,
				"RateLimit-Policy", `"plan";q=9;w=`+strconv.Itoa(hours*3600), "RateLimit", `"plan";r=8;t=90;a=8;w=90`,
				"X-RateLimit-Reset", strconv.FormatInt(end.Unix(), 10))
			l.Close() // or it would sweep its table for every second of the next month
		}
	})
}

func TestSlidingAndLogHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := wrap(t, httplimit.Config{Limits: []limiter.Limit{
			{Name: "s", Count: 4, Cost: 2, Period: time.Minute, Algorithm: limiter.Sliding},
			{Name: "l", Count: 5, Period: time.Minute, Algorithm: limiter.Log},
		}}, hello)
		reset := strconv.FormatInt(time.Now().Unix()+120, 10)
		time.Sleep(20*time.Second + 123456*time.Microsecond)
		serve(h, request())
		expect(t, serve(h, request()), 200, "RateLimit-Policy", `"s";q=4;w=60, "l";q=5;w=60`,
			"RateLimit", `"s";r=0;t=55;a=0;w=55, "l";r=3;t=60;a=3;w=60`, "X-RateLimit-Reset", reset)
		expect(t, serve(h, request()), 429, "RateLimit", `"s";r=0;t=70;a=0;w=70, "l";r=3;t=60;a=3;w=60`)
	})
}
