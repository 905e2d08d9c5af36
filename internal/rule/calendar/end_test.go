package calendar

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

// The cache changes no result, whether time goes on or back. In St. John's, clocks were set back from
// 00:01 into the day before, here also into the month before.
func TestCachedEnds(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, c := range []struct{ zone, around string }{
		{"", "2027-01-01T00:00:00Z"},
		{"@Europe/Berlin", "2026-03-29T01:00:00Z"},
		{"@Europe/Berlin", "2026-10-25T01:00:00Z"},
		{"@Europe/Berlin", "2040-12-31T23:00:00Z"},
		{"@Europe/Berlin", "2262-04-09T00:00:00Z"},
		{"@America/St_Johns", "2009-11-01T02:31:00Z"},
		{"@America/Havana", "2023-11-05T05:00:00Z"},
		{"@America/Sao_Paulo", "2018-11-04T03:00:00Z"},
		{"@Pacific/Apia", "2011-12-30T10:00:00Z"},
		{"@Asia/Tokyo", "1970-01-01T00:00:00Z"},
	} {
		around, err := time.Parse(time.RFC3339, c.around)
		if err != nil {
			t.Fatal(err)
		}
		for period := gcra.Day; period <= gcra.Year; period++ {
			cached, err := Parse([]byte(period.String() + c.zone))
			if err != nil {
				t.Fatal(err)
			}
			plain := gcra.Calendar{Period: period, Zone: cached.Zone}
			for i := range 1000 {
				step := []time.Duration{1, time.Second, time.Minute, time.Hour}[random.IntN(4)]
				now := around.UnixNano() + (random.Int64N(61)-30)*int64(step)
				if i == 0 {
					now = math.MaxInt64
				}
				if got, want := cached.End(now), plain.End(now); got != want {
					t.Fatalf("%v at %v ends at %d, want %d", cached, time.Unix(0, now).UTC(), got, want)
				}
			}
		}
	}
}

func TestRecentAgreesWithParse(t *testing.T) {
	words := []string{"", "DAY", "day", "WEEK", "MONTH", "YEAR", "DAYS", "DAY@", "DAY@UTC", "DAY@Asia/Tokyo",
		"DAY@asia/tokyo", "WEEK@Asia/Tokyo", "YEAR@Asia/Tokyo", "DAY@Asia/Seoul"}
	random := rand.New(rand.NewPCG(3, 4))
	var recent Recent
	var word []byte
	for range 500 {
		word = append(word[:0], words[random.IntN(len(words))]...)
		if want, _ := Parse(word); recent.Find(word) != want {
			t.Fatalf("%q: %v, want %v", word, recent.Find(word), want)
		}
	}
}
