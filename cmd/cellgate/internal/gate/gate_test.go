package gate_test

import (
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

const shop = `
domain: shop
descriptors:
  - {key: two, rate_limit: {unit: hour, requests_per_unit: 2, name: basic}}
  - {key: five, rate_limit: {unit: hour, requests_per_unit: 5}}
  - {key: banned, rate_limit: {unit: hour, requests_per_unit: 0}}
  - {key: staff, rate_limit: {unlimited: true, replaces: [{name: basic}]}}
  - {key: trial, shadow_mode: true, rate_limit: {unit: hour, requests_per_unit: 2}}
  - {key: model, quota_mode: true, rate_limit: {unit: hour, requests_per_unit: 1}}
  - {key: budget, rate_limit: {unit: day, requests_per_unit: 100}}
  - {key: upfront, rate_limit: {unit: day, requests_per_unit: 100}, metadata: {cellserver: {overdraw: false}}}
  - {key: bytes, rate_limit: {unit: second, requests_per_unit: 4294967295}}
  - {key: detail, detailed_metric: true, rate_limit: {unit: hour, requests_per_unit: 5}}
  - key: bucket
    rate_limit: {unit: minute, requests_per_unit: 6}
    metadata: {cellserver: {burst: 2, limits: [{count: 3, period: 15m}]}}
  - key: tenant
    descriptors:
      - {key: low, rate_limit: &four {unit: hour, requests_per_unit: 4}, metadata: {cellserver: {count_by: tenant, headroom: 0.5}}}
      - {key: high, rate_limit: *four, metadata: {cellserver: {count_by: tenant}}}
  - {key: open, rate_limit: {unit: hour, requests_per_unit: 1}, metadata: {cellserver: {on_failure: open}}}
  - {key: closed, rate_limit: {unit: hour, requests_per_unit: 1}, metadata: {cellserver: {on_failure: closed}}}
`

// request reads descriptors such as "two=a", "tenant=t,low=1", "budget=a+70" with hits of its own,
// "budget=a-70" with negative ones, "two=a/3" with a limit of 3 an hour, and "*4" for the request's hits.
func request(text string) *gate.Request {
	req := &gate.Request{Domain: "shop"}
	for word := range strings.FieldsSeq(text) {
		var d gate.Descriptor
		if at := strings.IndexAny(word, "*+-/"); at >= 0 {
			n, _ := strconv.ParseUint(word[at+1:], 10, 64)
			switch word[at] {
			case '*':
				req.Hits = uint32(n)
				continue
			case '/':
				d.Override = &gate.Override{Count: uint32(n), Unit: "HOUR"}
			default:
				d.OwnHits, d.Hits, d.Negative = true, n, word[at] == '-'
			}
			word = word[:at]
		}
		for entry := range strings.SplitSeq(word, ",") {
			key, value, _ := strings.Cut(entry, "=")
			d.Entries = append(d.Entries, rules.Entry{Key: key, Value: value})
		}
		req.Descriptors = append(req.Descriptors, d)
	}
	return req
}

// summary returns the verdict and, for each descriptor, what is left, "over", its source, or "-".
func summary(r gate.Result) string {
	words := []string{[...]string{gate.Allowed: "ok:", gate.FailedClosed: "failed:", gate.OverLimit: "refused:"}[r.Verdict]}
	for i := range r.Statuses {
		switch u := r.Statuses[i].Decisive(); {
		case u == nil:
			words = append(words, "-")
		case u.Over:
			words = append(words, "over")
		case !u.Source.Counted():
			words = append(words, u.Source.String())
		default:
			words = append(words, fmt.Sprint(u.Remaining))
		}
	}
	return strings.Join(words, " ")
}

// play runs lines of "request -> summary", and of "sleep duration".
func play(t *testing.T, g gatetest.Gate, script string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		text, want, isRequest := strings.Cut(strings.TrimSpace(line), " -> ")
		if !isRequest {
			wait, err := time.ParseDuration(strings.TrimPrefix(text, "sleep "))
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(wait)
		} else if result, err := g.Decide(request(text)); err != nil || summary(result) != want {
			t.Fatalf("%s: got %q, %v; want %q", text, summary(result), err, want)
		}
	}
}

func TestScenarios(t *testing.T) {
	for name, script := range map[string]string{
		"a refused request costs nothing": `
			two=a five=t *2 -> ok: 0 3
			two=a five=t -> refused: over 3
			banned=x five=t trial=a model=a -> refused: over 3 2 1
			five=t *4 -> refused: over
			five=t *3 other=1 -> ok: 0 -
			banned=x five=t -> refused: over over
			sleep 1h
			two=a five=t -> ok: 1 4`,
		"replaces": `
			two=a staff=a -> ok: - -
			two=a/1 staff=a -> ok: 0 -`,
		"one counter twice": `
			five=a five=a -> ok: 4 3
			five=a five=a -> ok: 2 1
			five=a five=a -> refused: 1 over
			five=a/100 five=a -> refused: 96 over
			five=a five=a/100 -> ok: 0 94`,
		"shadow": `
			trial=a five=a *2 -> ok: 0 3
			trial=a five=a -> ok: over 2
			trial=b trial=b trial=b -> ok: 1 0 over
			trial=c+3 five=a -> ok: over 1
			trial=d *3 -> ok: over
			trial=d banned=x -> refused: over over
			trial=d-2 -> ok: 1`,
		"quota": `
			model=a five=u -> ok: 0 4
			model=a model=b five=u -> ok: over 0 3
			model=a model=b five=u trial=a -> refused: over over 3 2
			five=u trial=a -> ok: 2 1
			model=c model=c -> ok: 0 over`,
		"a budget that is charged afterwards": `
			budget=a+0 five=a -> ok: 100 4
			budget=a+70 -> ok: 30
			budget=a+0 five=a -> ok: 30 3
			budget=a+70 five=a -> refused: over 3
			budget=a+0 five=a -> refused: over 3
			budget=a-39 -> refused: over
			budget=a-11 -> ok: 10
			budget=a+10 banned=x -> refused: 0 over
			budget=a+0 -> ok: 0
			budget=a+18446744073709551615 budget=a+18446744073709551615 -> refused: over over
			sleep 24h
			budget=a+0 -> ok: 100`,
		"a cost that is known beforehand": `
			upfront=a+70 -> ok: 30
			upfront=a+70 five=a -> refused: over 5
			upfront=a+30 -> ok: 0`,
		"billions a second": `
			bytes=a -> ok: 4294967294
			bytes=b *4000000000 -> ok: 294967295
			bytes=b *300000000 -> refused: over
			bytes=b+4000000000 -> refused: over
			bytes=b+0 -> refused: over
			sleep 1s
			bytes=b+0 -> ok: 4294967295`,
		"a burst and a further limit": `
			bucket=a *2 -> ok: 0
			bucket=a -> refused: over
			sleep 10s
			bucket=a -> ok: 0
			sleep 1m
			bucket=a -> refused: over
			sleep 14m
			bucket=a -> ok: 1`,
		"headroom on a shared counter": `
			tenant=t,low=1 -> ok: 1
			tenant=t,high=1 -> ok: 2
			tenant=t,low=2 -> refused: over
			tenant=t,high=1 *2 -> ok: 0`,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { play(t, gatetest.New(t, gate.Config{}, shop), script) })
		})
	}
}

func TestGlobalModes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shadow := gatetest.New(t, gate.Config{Shadow: true}, shop)
		play(t, shadow, "two=a *3 -> ok: over")
		if got := shadow.Scrape("ratelimit_service_global_shadow_mode"); !slices.Equal(got, []string{" 1"}) {
			t.Errorf("got %q", got)
		}
		play(t, gatetest.New(t, gate.Config{Quota: true}, shop), `
			two=a five=a *3 -> ok: over 2
			two=a five=a staff=x *3 -> ok: - over -
			banned=a five=a *3 -> refused: over over
			banned=a other=1 -> ok: over -`)
	})
}

func TestFailureModes(t *testing.T) {
	g := gatetest.New(t, gatetest.StoreDown(t), strings.ReplaceAll(shop, "hour", "year"))
	play(t, g, `
		open=a two=a -> ok: fail_open 1
		closed=a two=a -> failed: fail_closed none
		closed=a/9 -> failed: fail_closed
		closed=a+5 -> failed: fail_closed
		closed=a banned=x -> refused: fail_closed over
		open=a two=a -> ok: fail_open 0
		open=a two=a -> refused: fail_open over`)
	if got := g.Scrape("ratelimit_service_should_rate_limit_error"); !slices.Equal(got, []string{`{err_type="redis_error"} 7`}) {
		t.Errorf("got %q", got)
	}
}

func TestLongRequestsAreAllOrNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, many := gatetest.New(t, gate.Config{}, shop), make([]string, rules.MaxDescriptors-2)
		for i := range many {
			many[i] = fmt.Sprint("five=", i)
		}
		all := strings.Join(many[:500], " ") + " two=a " + strings.Join(many[500:], " ") + " five=0"
		left := func(n int) string { return strings.Repeat(fmt.Sprint(" ", n), 498) }
		play(t, g, all+" *2 -> ok: 3 3"+left(3)+" 0"+left(3)+" 1")
		play(t, g, strings.TrimSuffix(all, " five=0")+" -> refused: 1 3"+left(3)+" over"+left(3))
		play(t, g, "five=0 five=1 five=997 -> ok: 0 2 2")
	})
}

func TestFaultyRequests(t *testing.T) {
	g := gatetest.New(t, gate.Config{}, shop)
	overridden := func(o gate.Override) *gate.Request {
		req := request("five=a two=a")
		req.Descriptors[1].Override = &o
		return req
	}
	for want, req := range map[string]*gate.Request{
		"no domain":         {Descriptors: request("five=a").Descriptors},
		"no descriptors":    request(""),
		"1000 descriptors":  request(strings.Repeat("five=a ", rules.MaxDescriptors+1)),
		"64 entries":        request("five=a " + strings.Repeat("a=b,", rules.MaxEntries)),
		"needs a unit":      overridden(gate.Override{Count: 1, Unit: "UNKNOWN"}),
		"at most 100 years": overridden(gate.Override{Count: 1, Unit: "YEAR", Multiplier: math.MaxUint32}),
	} {
		if _, err := g.Decide(req); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	play(t, g, "five=a -> ok: 4")
}

func TestHitMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gatetest.New(t, gate.Config{}, shop)
		play(t, g, `
			budget=a *79 -> ok: 21
			budget=a *11 -> ok: 10
			budget=a *15 -> refused: over
			trial=a *3 -> ok: over
			detail=10.0.0.1:80 other=x.y/1 -> ok: 4 0`)
		want := []string{
			`near_limit{domain="shop",key1="budget",key2=""} 20`,
			`near_limit{domain="shop",key1="other_x",key2="y"} 1`,
			`near_limit{domain="shop",key1="trial",key2=""} 1`,
			`over_limit{domain="shop",key1="budget",key2=""} 5`,
			`over_limit{domain="shop",key1="trial",key2=""} 1`,
			`shadow_mode{domain="shop",key1="trial",key2=""} 1`,
			`total_hits{domain="shop",key1="budget",key2=""} 105`,
			`total_hits{domain="shop",key1="detail_10_0_0_1_80",key2=""} 1`,
			`total_hits{domain="shop",key1="other_x",key2="y"} 1`,
			`total_hits{domain="shop",key1="trial",key2=""} 3`,
			`within_limit{domain="shop",key1="budget",key2=""} 90`,
			`within_limit{domain="shop",key1="detail_10_0_0_1_80",key2=""} 1`,
			`within_limit{domain="shop",key1="other_x",key2="y"} 1`,
		}
		if got := g.Scrape("ratelimit_service_rate_limit_"); !slices.Equal(got, want) {
			t.Errorf("got\n%s", strings.Join(got, "\n"))
		}
	})
}

func TestRequestValuesMakeBoundedLabels(t *testing.T) {
	g := gatetest.New(t, gate.Config{}, shop)
	play(t, g, "detail=\xff\"\\ detail="+strings.Repeat("x", 600)+" -> ok: 4 4")
	for i := range 1500 {
		g.Decide(request(fmt.Sprintf("detail=%d other%d=x/5 five=%d", i, i, i)))
		g.Decide(&gate.Request{Domain: fmt.Sprint("domain", i), Descriptors: request("a=b/5").Descriptors})
	}
	const prefix = "ratelimit_service_rate_limit_total_hits"
	got := g.Scrape(prefix)
	if len(got) != 2003 || !slices.Contains(got, `{domain="shop",key1="detail",key2=""} 501`) ||
		!slices.Contains(got, `{domain="shop",key1="_other",key2=""} 501`) {
		t.Errorf("got %d series: %q", len(got), got[:3])
	}

	g.Load(t, "domain: shop\ndescriptors: [{key: five, rate_limit: {unit: day}}]")
	if got = g.Scrape(prefix); len(got) != 1001 || !slices.Contains(got, `{domain="shop",key1="five",key2=""} 1500`) {
		t.Errorf("after a reload there are %d series", len(got))
	}
}

func TestLabelsHaveNoControlCharacters(t *testing.T) {
	g := gatetest.New(t, gate.Config{}, shop)
	g.Decide(&gate.Request{Domain: "shop", Descriptors: []gate.Descriptor{
		{Entries: []rules.Entry{{Key: "detail", Value: "a\x00\x1b\r\x7f\u009bé"}}},
	}})
	want := `{domain="shop",key1="detail_a` + strings.Repeat("\uFFFD", 5) + `é",key2=""} 1`
	if got := g.Scrape("ratelimit_service_rate_limit_total_hits"); !slices.Equal(got, []string{want}) {
		t.Errorf("got %q", got)
	}
}

func TestUnknownDomainsAreReported(t *testing.T) {
	var log strings.Builder
	g := gatetest.New(t, gate.Config{Log: slog.New(slog.NewTextHandler(&log, nil))}, shop)
	ask := func(domain string) {
		if result, err := g.Decide(&gate.Request{Domain: domain, Descriptors: request("five=a").Descriptors}); err != nil || result.Verdict != gate.Allowed {
			t.Fatalf("%.20q: got %v, %v", domain, result.Verdict, err)
		}
	}
	for _, domain := range []string{"shop", "Shop\n", "Shop\n"} {
		ask(domain)
	}
	if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), `domain="Shop\n"`) {
		t.Errorf("the log has %q", &log)
	}
	for i := range 98 {
		ask(fmt.Sprint(i, strings.Repeat("x", 1<<16)))
	}
	if lines := strings.Count(log.String(), "\n"); lines != 20 || log.Len() > 20*300 {
		t.Errorf("the log has %d lines and %d bytes", lines, log.Len())
	}
	if got := g.Scrape("cellgate_misconfigured_requests_total"); !slices.Equal(got, []string{`{reason="unknown_domain"} 100`}) {
		t.Errorf("got %q", got)
	}
}
