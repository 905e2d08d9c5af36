package plansync

import (
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/policy"
)

func TestChangeThatWouldGiveASecondMonthWaits(t *testing.T) {
	file, err := policy.Parse("test", "q day 5/day\nq n 30/month\nq:tokyo n 90/month@Asia/Tokyo\nq:daily n 9/day\n")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		has, cycle, now string
		want            bool
	}{
		{"cycle=15", "15T18:30@UTC", "03-14 23:59:59", false},
		{"cycle=15", "15T18:30@UTC", "03-15 00:00:00", true}, // it would reset again in the evening
		{"cycle=15", "15T18:30@UTC", "03-16 18:30:00", true}, // the server would take it for a fresh month
		{"cycle=15", "15T18:30@UTC", "03-16 18:30:01", false},
		{"cycle=15", "15T23:59:59@UTC", "03-16 23:59:58", true},
		{"cycle=31", "31T18:30@UTC", "02-28 09:00:00", true},
		{"cycle=15", "15@America/New_York", "03-15 01:00:00", true},
		{"cycle=15 plan=tokyo", "15T09:00@UTC", "03-14 16:00:00", true},

		{"cycle=15", "15@UTC", "03-15 09:00:00", false},
		{"cycle=15", "14T23:30@UTC", "03-15 09:00:00", false},
		{"cycle=15", "16", "03-16 09:00:00", false},
		{"cycle=3", "15T18:30@UTC", "03-15 19:00:00", false},
		{"", "1T18:30@UTC", "03-01 19:00:00", false},
		{"cycle=15 plan=daily", "15T18:30@UTC", "03-15 09:00:00", false},
	} {
		now, err := time.Parse(time.DateTime, "2026-"+c.now)
		if err != nil {
			t.Fatal(err)
		}
		has, p := assigned(c.has), postponer{file: file, now: now}
		if got := p.mustWait(has, []change{{kind: cycleColumn, from: lasting(has, cycleColumn), to: c.cycle}}); got != c.want {
			t.Errorf("from %q to %s on %s: waits is %t, want %t", c.has, c.cycle, c.now, got, c.want)
		}
	}
}
