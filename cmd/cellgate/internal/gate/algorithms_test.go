package gate_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

const algorithms = `
domain: shop
descriptors:
  - {key: sliding, rate_limit: &ten {unit: minute, requests_per_unit: 10}, metadata: &sliding {cellserver: {algorithm: sliding}}}
  - {key: log, rate_limit: *ten, metadata: &log {cellserver: {algorithm: log}}}
  - {key: month, rate_limit: *ten, metadata: {cellserver: {calendar: month}}}
  - {key: trial, shadow_mode: true, rate_limit: *ten, metadata: *log}
  - {key: model, quota_mode: true, rate_limit: *ten, metadata: *sliding}
  - {key: banned, rate_limit: {unit: minute}, metadata: *log}
  - {key: bytes, rate_limit: {unit: second, requests_per_unit: 4294967295}, metadata: *sliding}
  - {key: huge, rate_limit: {unit: day, requests_per_unit: 1}, metadata: {cellserver: {limits: [{count: 1000000000000000, calendar: day}]}}}
  - key: tenant
    descriptors:
      - {key: few, rate_limit: {unit: minute, requests_per_unit: 3}, metadata: &shared {cellserver: {algorithm: log, count_by: tenant}}}
      - {key: many, rate_limit: *ten, metadata: *shared}
      - {key: low, rate_limit: *ten, metadata: {cellserver: {algorithm: log, count_by: tenant, headroom: 0.5}}}
`

// The clock of package synctest begins at 2000-01-01 00:00 UTC.
func TestAlgorithms(t *testing.T) {
	for name, script := range map[string]string{
		"a sliding counter weighs the window before": `
			sleep 59s
			sliding=a *8 -> ok: 2
			sleep 1s
			sliding=a *3 -> refused: over
			sleep 15s
			sliding=a *5 -> refused: over
			sliding=a *4 -> ok: 0`,
		"a log forgets each hit a period later": `
			log=a *4 -> ok: 6
			sleep 50s
			log=a *6 -> ok: 0
			sleep 9999ms
			log=a -> refused: over
			sleep 1ms
			log=a *5 -> refused: over
			log=a *4 -> ok: 0`,
		"a refused request costs nothing": `
			log=a *10 -> ok: 0
			sliding=a month=a log=a -> refused: 10 10 over
			sliding=a log=b banned=x -> refused: 10 10 over
			model=a *10 -> ok: 0
			sliding=a log=b month=a trial=a model=a -> refused: 10 10 10 10 over
			sliding=a log=b month=a trial=a -> ok: 9 9 9 9`,
		"shadow": `
			trial=a *10 -> ok: 0
			trial=a log=a -> ok: over 9`,
		"one counter twice": `
			sliding=a sliding=a log=a log=a month=a month=a *4 -> ok: 6 2 6 2 6 2
			sliding=a sliding=a log=a log=a month=a month=a *2 -> refused: 2 over 2 over 2 over`,
		"one counter with two counts": `
			tenant=t,many=1 tenant=t,few=1 -> ok: 9 1
			tenant=t,many=1 tenant=t,few=1 -> refused: 8 over
			tenant=t,few=1 tenant=t,many=1 -> ok: 0 6
			tenant=t,few=1 -> refused: over
			tenant=t,low=1 -> ok: 0
			tenant=t,low=1 -> refused: over
			tenant=t,many=1 -> ok: 4`,
		"costs that are known afterwards": `
			sliding=a+15 log=a+15 month=a+15 -> refused: over over over
			sliding=a+0 log=a+0 month=a+0 -> refused: over over over
			sliding=a-7 log=a-7 month=a-7 -> ok: 2 2 2
			sliding=a-99 log=a-99 month=a-99 -> ok: 10 10 10
			sliding=a+20 log=a+18446744073709551615 -> refused: over over
			sleep 1m
			sliding=a+0 log=a+0 -> refused: over 10
			sleep 45s
			sliding=a+0 -> ok: 5`,
		"an override has a window of its own": `
			log=a sliding=a month=a *10 -> ok: 0 0 0
			log=a/5 -> ok: 4
			sliding=a/5 month=a/5 -> ok: 4 4
			log=a -> refused: over`,
		"large counts": `
			bytes=a *4000000000 -> ok: 294967295
			bytes=a *300000000 -> refused: over
			huge=a -> ok: 0`,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { play(t, gatetest.New(t, gate.Config{}, algorithms), script) })
		})
	}
}

func TestAlgorithmsWhileTheStoreIsDown(t *testing.T) {
	play(t, gatetest.New(t, gatetest.StoreDown(t), algorithms), `
		log=a *10 -> ok: 0
		log=a sliding=a month=a -> refused: over 10 10`)
}

func TestNearLimitOfASlidingCounter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gatetest.New(t, gate.Config{}, algorithms)
		play(t, g, `
			sliding=a *8 -> ok: 2
			sleep 75s
			sliding=a *3 -> ok: 1`)
		want := []string{`{domain="shop",key1="sliding",key2=""} 1`}
		if got := g.Scrape("ratelimit_service_rate_limit_near_limit"); !slices.Equal(got, want) {
			t.Errorf("got %q", got)
		}
	})
}

// oneRule returns a file with a rule for the key k.
func oneRule(rateLimit, extension string) string {
	return "domain: shop\ndescriptors: [{key: k, rate_limit: {" + rateLimit + "}, metadata: {cellserver: {" + extension + "}}}]"
}

func TestCalendarPeriods(t *testing.T) {
	for _, c := range []struct{ name, extension, begins, ends string }{
		{"31 days", "calendar: month", "2000-01-01T00:00:00Z", "2000-02-01T00:00:00Z"},
		{"a leap day", "calendar: month", "2000-02-01T00:00:00Z", "2000-03-01T00:00:00Z"},
		{"28 days", "calendar: month", "2001-02-01T00:00:00Z", "2001-03-01T00:00:00Z"},
		{"a leap year", "calendar: year, zone: Asia/Tokyo", "2004-01-01T00:00:00+09:00", "2005-01-01T00:00:00+09:00"},
		{"from Monday", "calendar: week", "2000-01-03T00:00:00Z", "2000-01-10T00:00:00Z"},
		{"23 hours", "calendar: day, zone: Europe/Berlin", "2026-03-29T00:00:00+01:00", "2026-03-30T00:00:00+02:00"},
		{"25 hours", "calendar: day, zone: Europe/Berlin", "2026-10-25T00:00:00+02:00", "2026-10-26T00:00:00+01:00"},
		{"a month with DST", "calendar: month, zone: America/New_York", "2026-03-01T00:00:00-05:00", "2026-04-01T00:00:00-04:00"},
	} {
		t.Run(c.name, func(t *testing.T) {
			begins, _ := time.Parse(time.RFC3339, c.begins)
			ends, _ := time.Parse(time.RFC3339, c.ends)
			// A Limiter has a ticker, so it is made after the long sleep, once for each end.
			synctest.Test(t, func(t *testing.T) { useUp(t, c.extension, begins, ends) })
			synctest.Test(t, func(t *testing.T) {
				play(t, useUp(t, c.extension, ends.Add(-time.Second), ends), `
					sleep 999ms
					k=a -> refused: over
					sleep 1ms
					k=a -> ok: 1`)
			})
		})
	}
}

// useUp takes all hits of a limit at an instant, and checks that they are taken until ends.
func useUp(t *testing.T, extension string, at, ends time.Time) gatetest.Gate {
	time.Sleep(time.Until(at))
	g := gatetest.New(t, gate.Config{}, oneRule("unit: hour, requests_per_unit: 2", extension))
	for _, step := range [][2]string{{"k=a+0", "ok: 2"}, {"k=a *2", "ok: 0"}, {"k=a", "refused: over"}} {
		result, err := g.Decide(request(step[0]))
		if err != nil {
			t.Fatal(err)
		}
		u, left := result.Statuses[0].Decisive(), ends.Sub(at)
		if summary(result) != step[1] || u.ResetAfter != left || u.Over && u.RetryAfter != left {
			t.Fatalf("%s with %v left: got %s, %+v", step[0], left, summary(result), u)
		}
	}
	return g
}

// TestReloadThatChangesALimit: each shape starts afresh, and keeps its hits under another count.
func TestReloadThatChangesALimit(t *testing.T) {
	shapes := []string{
		"", "algorithm: sliding", "algorithm: log", "algorithm: sliding, period: 2d", "algorithm: log, period: 2d",
		"calendar: day", "calendar: month", "calendar: day, zone: Europe/London", "calendar: day, zone: Asia/Tokyo",
	}
	synctest.Test(t, func(t *testing.T) {
		g := gatetest.New(t, gate.Config{}, oneRule("unit: day, requests_per_unit: 2", "algorithm: gcra"))
		play(t, g, "k=a *2 -> ok: 0")
		for _, shape := range shapes {
			g.Load(t, oneRule("unit: day, requests_per_unit: 2", shape))
			play(t, g, "k=a *2 -> ok: 0")
		}
		for _, shape := range shapes {
			g.Load(t, oneRule("unit: day, requests_per_unit: 5", shape))
			play(t, g, "k=a -> ok: 2")
		}
	})
}

func TestMonthFromABillingDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		time.Sleep(14*day - time.Minute) // from 1 January, before the gate has timers that would tick meanwhile
		g := gatetest.New(t, gate.Config{}, `
domain: d
descriptors:
  - {key: k, rate_limit: {unit: month, requests_per_unit: 1}, metadata: {cellserver: {calendar: month:15}}}`)
		for _, step := range []struct {
			sleep, reset time.Duration
			verdict      gate.Verdict
		}{{0, time.Minute, gate.Allowed}, {59 * time.Second, time.Second, gate.OverLimit}, {time.Second, 31 * day, gate.Allowed}} {
			time.Sleep(step.sleep)
			r, err := g.Decide(&gate.Request{Domain: "d", Descriptors: []gate.Descriptor{{Entries: []rules.Entry{{Key: "k"}}}}})
			if err != nil || r.Verdict != step.verdict || r.Statuses[0].Uses[0].ResetAfter != step.reset {
				t.Errorf("at %v: got %+v, %v", time.Now().UTC(), r, err)
			}
		}
	})
}
