package replay

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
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
	"github.com/cellserver/cellserver/internal/testenv"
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
	for seed := range uint64(testenv.Size(3, 50)) {
		random, rows := rand.New(rand.NewPCG(94, seed)), []byte("ts,caller,n\n")
		for range 6000 {
			id := int(math.Pow(5000, random.Float64()))
			rows = fmt.Appendf(rows, "%d,u%d,%d\n", 1773489600000+random.Int64N(300_000), id, 1+random.IntN(1<<(seed%4*6)))
		}
		log := string(rows)
		r := reportOn(t, log, "--cost=n")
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
	log := strings.Repeat(`{"ts":1773489601,"ip":"10.0.0.1","api_key":"<img src=x>\u001b[2J"}
{"ts":1783489601,"ip":"10.0.0.1","api_key":"b"}
`, 10)
	path, policies := filepath.Join(t.TempDir(), "page.html"), fileWith(t, "api day 5/day shadow\n")
	for want, args := range map[string][]string{
		"try --by api_key":                         nil,
		"all 10/1m 9 10 60 0 0":                    {"--by=api_key"},
		"would refuse 14 calls (70%) of 2 callers": {"--by=api_key", "--rule=3/1m"},
		"day (shadow: these pass) 10 1":            {"--policy-file", policies},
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
		`--rule "fast"`:       {"--rule=fast"},
		"needs --policy-file": {"--policy=api"},
		"several policies":    {"--policy-file", policies},
		`no plan "pro"`:       {"--policy-file", policies, "--policy=api:pro"},
		"in flight":           {"--policy-file", policies, "--policy=streams"},
		"would overwrite":     {"--html", policies},
		"named twice":         {policies, policies},
		"--by takes one":      {"--by=a", "--by=b"},
		"without a pattern":   {"--path=/a/*"},
		"field for --method":  {"--method=GET"},
		`no field "n"`:        {"--cost=n"},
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
	in := p.watch(strings.NewReader("abcd"), 4)
	for range 4 {
		in.Read(make([]byte, 1))
		now = now.Add(progressInterval / 2)
	}
	p.clear()
	if out.String() != "\rReading: 75%\r            \r" {
		t.Errorf("%q", out.String())
	}
}
