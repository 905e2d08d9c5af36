package notation

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

type sharedCases struct {
	Valid   []struct{ Text, Canonical, Warning string }
	Invalid []string
	Hints   []struct{ Text, Hint string }
}

func readCases(t testing.TB) sharedCases {
	var file struct{ Notation sharedCases }
	data, err := os.ReadFile("../../../clients/testdata/cases.json")
	if err == nil {
		err = json.Unmarshal(data, &file)
	}
	if err != nil || len(file.Notation.Valid) == 0 || len(file.Notation.Invalid) == 0 || len(file.Notation.Hints) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	return file.Notation
}

func TestSharedCases(t *testing.T) {
	cases := readCases(t)
	for _, c := range cases.Valid {
		if r, err := Parse(c.Text); err != nil || r.String() != c.Canonical {
			t.Errorf("Parse(%q) = %v, %v, want %s", c.Text, r, err, c.Canonical)
		}
		if got := Warning(c.Text); got != c.Warning {
			t.Errorf("Warning(%q) = %q, want %q", c.Text, got, c.Warning)
		}
	}
	for _, c := range cases.Hints {
		if _, err := Parse(c.Text); err == nil || err.Error() != c.Hint {
			t.Errorf("Parse(%q): %v, want %s", c.Text, err, c.Hint)
		}
	}
	for _, text := range cases.Invalid {
		if r, err := Parse(text); err == nil {
			t.Errorf("Parse(%q) = %v, want an error", text, r)
		}
	}
}

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]string{
		"90s": "90s", "hour": "1h", "15min": "15m", "1.5h": "90m", "1h30m": "90m", "1day": "1d", "2weeks": "14d",
		"1M": "", "M": "", "1Min": "1m",
		"": "", "15": "", "0s": "", "-1s": "", "1mo": "", "1y": "", "1H30M": "", "1.000s": "", "1h ": "", "1\u017f": "",
	} {
		got := ""
		if d, err := ParseDuration(text); err == nil {
			got = FormatDuration(d)
		}
		if got != want {
			t.Errorf("%q reads as %q, want %q", text, got, want)
		}
	}
}

func TestLimit(t *testing.T) {
	for text, want := range map[string]gcra.Limit{
		"100/1m burst 20": {MaxBurst: 19, Count: 100, Period: 60_000},
		"100/250ms":       {MaxBurst: 99, Count: 100, Period: 250},
		"5/1d window":     {MaxBurst: 4, Count: 5, Period: 86_400_000, Window: true},
		"5/1s sliding":    {MaxBurst: 4, Count: 5, Period: 1000, Window: true, Kind: gcra.Sliding},
		"5/15m log":       {MaxBurst: 4, Count: 5, Period: 900_000, Window: true, Kind: gcra.Log},
	} {
		want.Unit = gcra.Milliseconds
		if r, err := Parse(text); err != nil || r.Limit() != want {
			t.Errorf("%s: %+v, %v, want %+v", text, r.Limit(), err, want)
		}
	}
}

func TestBillingDay(t *testing.T) {
	for _, c := range []struct{ rule, now, end string }{
		{"1/month:15", "2026-01-14T23:59:59Z", "2026-01-15T00:00:00Z"},
		{"1/month:15", "2026-01-15T00:00:00Z", "2026-02-15T00:00:00Z"},
		{"1/month:15", "2026-12-31T12:00:00Z", "2027-01-15T00:00:00Z"},
		{"1/month:31", "2026-01-31T00:00:00Z", "2026-02-28T00:00:00Z"},
		{"1/month:31", "2026-02-28T00:00:00Z", "2026-03-31T00:00:00Z"},
		{"1/month:31", "2026-03-30T00:00:00Z", "2026-03-31T00:00:00Z"},
		{"1/month:30", "2028-02-28T00:00:00Z", "2028-02-29T00:00:00Z"},
		{"1/month:2", "2026-06-01T00:00:00Z", "2026-06-02T00:00:00Z"},
		{"1/month:15@Europe/Berlin", "2026-03-14T23:00:00Z", "2026-04-14T22:00:00Z"},
	} {
		r, err := Parse(c.rule)
		if err != nil {
			t.Fatal(err)
		}
		now, _ := time.Parse(time.RFC3339, c.now)
		if end := time.Unix(0, r.Calendar.End(now.UnixNano())).UTC().Format(time.RFC3339); end != c.end {
			t.Errorf("%s at %s ends at %s, want %s", c.rule, c.now, end, c.end)
		}
	}
}

// A rule that is accepted reads back from its canonical text, and a decision can be made by it.
func FuzzParse(f *testing.F) {
	cases := readCases(f)
	for _, c := range cases.Valid {
		f.Add(c.Text)
	}
	for _, text := range cases.Invalid {
		f.Add(text)
	}
	for _, c := range cases.Hints {
		f.Add(c.Text)
	}
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano()
	f.Fuzz(func(t *testing.T, text string) {
		r, err := Parse(text)
		if err != nil {
			if len(err.Error()) > 600 || strings.ContainsAny(err.Error(), "\r\n") {
				t.Fatalf("the error does not fit a line: %q", err)
			}
			return
		}
		if again, err := Parse(r.String()); err != nil || again.String() != r.String() {
			t.Fatalf("%q is written as %q, which reads as %q, %v", text, r, again, err)
		}
		if advice := hint(strings.Join(Words(text), " ")); advice != "" {
			t.Fatalf("%q is valid, so with another fault it would get the wrong hint %q", text, advice)
		}
		var d gcra.Decision
		if limit := r.Limit(); limit.HasTAT() && r.Count > 0 {
			if err := gcra.Decide(now, now, &limit, r.Burst, &d); err != nil || d.Limited || d.Remaining != 0 {
				t.Fatalf("%q: its whole burst gets %+v, %v", text, d, err)
			}
		}
	})
}
