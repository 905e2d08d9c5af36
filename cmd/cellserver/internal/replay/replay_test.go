package replay

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// replayed runs the command on a log.
func replayed(t *testing.T, log string, args ...string) (string, error) {
	var out strings.Builder
	call, err := Command.Parse(append(args, fileWith(t, log)), cli.Streams{Out: &out, Err: &out})
	if err == nil {
		err = run(call)
	}
	return out.String(), err
}

func fileWith(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func reportOn(t *testing.T, log string, args ...string) (r report) {
	out, err := replayed(t, log, append(args, "--json")...)
	if err = cmp.Or(err, json.Unmarshal([]byte(out), &r)); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestSuggestionsHold(t *testing.T) {
	for seed := range uint64(testenv.Sizes(1, 3, 50)) {
		random, rows := rand.New(rand.NewPCG(94, seed)), []byte("ts,caller,n\n")
		for range 6000 {
			id := int(math.Pow(5000, random.Float64()))
			rows = fmt.Appendf(rows, "%d,u%d,%d\n", 1773489600000+random.Int64N(300_000), id, 1+random.IntN(1<<(seed%4*6)))
		}
		log := string(rows)
		r := reportOn(t, log, "--cost=n", "--headroom=0")
		doubled := log + strings.TrimPrefix(log, "ts,caller,n\n")
		for i, o := range reportOn(t, log, "--cost=n").Rules {
			if again := reportOn(t, doubled, "--cost=n", "--rule", o.Rule).Rules[0]; again.RefusedCallers*1000 > r.Callers*int64(1000-shares[i].permille) {
				t.Errorf("seed %d: with twice the traffic, %+v", seed, again)
			}
		}
		for i, share := range shares {
			o := r.Rules[i]
			again := reportOn(t, log, "--cost=n", "--rule", o.Rule).Rules[0]
			if again.RefusedCalls != o.RefusedCalls || again.RefusedCallers*1000 > r.Callers*int64(1000-share.permille) {
				t.Errorf("seed %d: %+v, but then %+v", seed, o, again)
			}
		}
		// The page takes a peak for the smallest fixed window that spares a caller.
		peak := r.Peaks[perMinute].Max
		windows := reportOn(t, log, "--cost=n", fmt.Sprintf("--rule=%d/1m window", peak), fmt.Sprintf("--rule=%d/1m window", peak-1)).Rules
		if windows[0].RefusedCalls != 0 || windows[1].RefusedCalls == 0 {
			t.Errorf("seed %d: %+v", seed, windows)
		}
	}
}

func TestOutput(t *testing.T) {
	log := strings.Repeat(`{"ts":1773489601,"ip":"10.0.0.1","agent":"<img src=x>\u001b[2J"}
{"ts":1783489601,"ip":"10.0.0.1","agent":"b"}
`, 10)
	path, policies := filepath.Join(t.TempDir(), "page.html"), fileWith(t, "api day 5/day shadow\n")
	for want, args := range map[string][]string{
		"an API key with --by":                              nil,
		"all 10/1m 9 10 60 0 0":                             {"--by=agent", "--headroom=0"},
		"all 20/1m 19 20 60 0 0":                            {"--by=agent"},
		"with headroom for 50% more":                        {"--headroom=50%"},
		"20 calls from 1 caller (JSON":                      {"--one-caller"},
		"caller ip 10.0.0.1 time ts 1773489601 path (none)": nil,
		"would refuse 14 calls (70%) of 2 callers":          {"--by=agent", "--rule=3/1m"},
		"day (shadow: these pass) 10 1":                     {"--policy-file", policies},
	} {
		out, err := replayed(t, log, append(args, "--html", path)...)
		if err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), want) || regexp.MustCompile(`.{81}|\x1b`).MatchString(out) {
			t.Errorf("%q: %v\n%s", args, err, out)
		}
		content, err := os.ReadFile(path)
		if bad := regexp.MustCompile(`<img|\x1b|NaN|Inf|%!|://`).Find(content); err != nil || bad != nil {
			t.Errorf("%q: the page has %q, %v", args, bad, err)
		}
	}
}

func TestBadArguments(t *testing.T) {
	policies := fileWith(t, "api day 5/day\nstreams open 2 concurrent\n")
	for want, args := range map[string][]string{
		`--rule "fast"`:         {"--rule=fast"},
		"needs --policy-file":   {"--policy=api"},
		"several policies":      {"--policy-file", policies},
		`no plan "pro"`:         {"--policy-file", policies, "--policy=api:pro"},
		"in flight":             {"--policy-file", policies, "--policy=streams"},
		"would overwrite":       {"--html", policies},
		"named twice":           {policies, policies},
		"--by takes one":        {"--by=a", "--by=b"},
		"without a pattern":     {"--path=/a/*"},
		"field for --method":    {"--method=GET"},
		`has "cdn"`:             {"--trusted-proxies=10.0.0.0/8,cdn"},
		"does not go with --by": {"--one-caller", "--by=ip"},
		"needs --by":            {"--without-key=skip"},
		"skip or shared":        {"--by=ip", "--without-key=drop"},
		"whole percentage":      {"--headroom=2x"},
		"in single quotes":      {"--log-format= - []"},
		`"%ci" is not`:          {"--log-format=%ci:%cp"},
		"no line has":           {"--log-format=haproxy"},
		`no field "xff"`:        {"--forwarded=xff"},
		`no field "took"`:       {"--duration=took:ms"},
		`no field "n"`:          {"--cost=n"},
	} {
		if _, err := replayed(t, "ts,ip\n1773489600,a\n", args...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", args, err)
		}
	}
}

func TestSpoolInAFile(t *testing.T) {
	var s spool
	defer s.close()
	want := []accesslog.Call{{Nanos: 1e18, Cost: -2}, {Nanos: 2e18, Cost: 1, Caller: 900}}
	err := errors.Join(s.add(want[:1]), s.flush(), s.add(want[1:]))
	for range 2 {
		var got []accesslog.Call
		err = errors.Join(err, s.each(newProgress(nil), "%d", func(calls []accesslog.Call) error {
			got = append(got, calls...)
			return nil
		}))
		if err != nil || !slices.Equal(got, want) {
			t.Error(got, err)
		}
	}
}

func TestProgress(t *testing.T) {
	var out strings.Builder
	var now time.Time
	p := &progress{out: &out, now: func() time.Time { return now }}
	in, _ := p.watch(func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("abcd")), nil }, 4)()
	for range 4 {
		in.Read(make([]byte, 1))
		now = now.Add(progressInterval / 2)
	}
	p.clear()
	if out.String() != "\rReading: 75%\r            \r" {
		t.Errorf("%q", out.String())
	}
}

// Calls at the very start of a period belong to it, and those just before do not.
func TestPeaksAtTheStartOfAPeriod(t *testing.T) {
	log := "ip,time\na,2026-03-13T23:59:59.999Z\n" + strings.Repeat("a,2026-03-14T00:00:00Z\n", 50) +
		"a,2026-03-14T00:00:01Z\na,2026-03-14T00:01:00Z\na,2026-03-14T01:00:00Z\na,2026-03-15T00:00:00Z\n"
	if got := reportOn(t, log).Busiest[0].Peaks; got != [...]int64{50, 51, 52, 53} {
		t.Error(got)
	}
}

func TestWarningsComeFirst(t *testing.T) {
	log := "ip,ts\n10.0.0.1,1773489600\n10.0.0.2,1773489600\n"
	out, err := replayed(t, log)
	if r := reportOn(t, log); err != nil || !strings.HasPrefix(out, "Warning: ") || len(r.Warnings) != 1 || r.Notes[0] != r.Warnings[0] {
		t.Error(out, r, err)
	}
}

func TestPageHidesKeys(t *testing.T) {
	log := strings.Repeat(`{"ts":1773489601,"ip":"203.0.113.7","code":"k_SECRET","user":"sk_live_SECRET_0123","tenant":"acme",`+
		`"uri":"/bot0123456789SECRET/a?key=SECRET"}`+"\n", 30)
	path := filepath.Join(t.TempDir(), "page.html")
	for by, want := range map[string]string{"code": ">k_…", "user": ">sk_l…", "tenant": ">acme<", "ip": ">203.0.113.7<", "uri": ">/bot…"} {
		for _, option := range []string{"--count=5", "--rule=1/1m"} {
			out, err := replayed(t, log, "--by", by, option, "--html", path)
			page, _ := os.ReadFile(path)
			if err != nil || strings.Contains(string(page), "SECRET") || !strings.Contains(string(page), want) || strings.Contains(out, "…") {
				t.Errorf("--by %s %s: %v\n%s\n%s", by, option, err, out, page)
			}
		}
	}
}
