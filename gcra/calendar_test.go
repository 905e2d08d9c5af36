package gcra

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"
	_ "time/tzdata"
)

func calendarIn(t *testing.T, period CalendarPeriod, zoneName string) *Calendar {
	t.Helper()
	zone, err := time.LoadLocation(zoneName)
	if err != nil {
		t.Fatal(err)
	}
	return &Calendar{Period: period, Zone: zone}
}

func instantOf(t *testing.T, text string) int64 {
	t.Helper()
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		t.Fatal(err)
	}
	return at.UnixNano()
}

func TestCalendarEnd(t *testing.T) {
	for _, c := range []struct {
		why            string
		period         CalendarPeriod
		zone, now, end string
	}{
		{"first instant", Day, "UTC", "2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"},
		{"last instant", Year, "UTC", "2026-12-31T23:59:59.999999999Z", "2027-01-01T00:00:00Z"},
		{"Sunday", Week, "UTC", "2026-01-04T23:00:00Z", "2026-01-05T00:00:00Z"},
		{"Monday", Week, "UTC", "2025-12-29T00:00:00Z", "2026-01-05T00:00:00Z"},
		{"from the 31st", Month, "UTC", "2026-01-31T12:00:00Z", "2026-02-01T00:00:00Z"},
		{"before a leap day", Day, "UTC", "2028-02-28T12:00:00Z", "2028-02-29T00:00:00Z"},
		{"leap day", Month, "UTC", "2028-02-29T12:00:00Z", "2028-03-01T00:00:00Z"},
		{"no leap day in 2100", Day, "UTC", "2100-02-28T12:00:00Z", "2100-03-01T00:00:00Z"},
		{"last day of a leap year", Day, "Europe/Berlin", "2040-12-31T12:00:00+01:00", "2041-01-01T00:00:00+01:00"},
		{"23 hours", Day, "Europe/Berlin", "2026-03-29T00:00:00+01:00", "2026-03-30T00:00:00+02:00"},
		{"25 hours", Day, "Europe/Berlin", "2026-10-25T00:00:00+02:00", "2026-10-26T00:00:00+01:00"},
		{"month with a change", Month, "America/New_York", "2026-03-01T00:00:00-05:00", "2026-04-01T00:00:00-04:00"},
		{"ahead of UTC", Month, "Asia/Kathmandu", "2026-01-31T18:15:00Z", "2026-03-01T00:00:00+05:45"},
		{"midnight skipped", Day, "America/Sao_Paulo", "2018-11-03T12:00:00-03:00", "2018-11-04T01:00:00-02:00"},
		{"last hour repeated", Day, "America/Sao_Paulo", "2018-02-17T23:30:00-02:00", "2018-02-18T00:00:00-03:00"},
		{"before two midnights", Day, "America/Havana", "2023-11-04T12:00:00-04:00", "2023-11-05T00:00:00-04:00"},
		{"between two midnights", Day, "America/Havana", "2023-11-05T00:30:00-04:00", "2023-11-06T00:00:00-05:00"},
		{"day skipped", Day, "Pacific/Apia", "2011-12-29T12:00:00-10:00", "2011-12-31T00:00:00+14:00"},
	} {
		if got := calendarIn(t, c.period, c.zone).End(instantOf(t, c.now)); got != instantOf(t, c.end) {
			t.Errorf("%s: ends at %v, want %s", c.why, time.Unix(0, got).UTC(), c.end)
		}
	}
	if got := (&Calendar{Period: Year}).End(math.MaxInt64 - 1); got != math.MaxInt64 {
		t.Errorf("the year 2262 ends at %d", got)
	}
}

func TestMonthBeginsAtTimeOfDay(t *testing.T) {
	for _, c := range []struct {
		why             string
		day             int
		clock           time.Duration
		zone, now, want string
	}{
		{"the last instant", 15, 18*time.Hour + 7*time.Second, "UTC", "2026-01-15T18:00:06.999999999Z", "2026-01-15T18:00:07Z"},
		{"the first instant", 15, 18 * time.Hour, "UTC", "2026-12-15T18:00:00Z", "2027-01-15T18:00:00Z"},
		{"a short month", 31, 18 * time.Hour, "UTC", "2026-02-28T17:00:00Z", "2026-02-28T18:00:00Z"},
		{"after a short month", 31, 18 * time.Hour, "UTC", "2026-02-28T18:00:00Z", "2026-03-31T18:00:00Z"},
		{"far ahead of UTC", 1, time.Second, "Pacific/Kiritimati", "2026-02-01T00:00:00+14:00", "2026-02-01T00:00:01+14:00"},
		{"far behind UTC", 31, 24*time.Hour - time.Second, "Etc/GMT+12", "2026-01-31T23:59:58-12:00", "2026-01-31T23:59:59-12:00"},
		{"a skipped time", 29, 150 * time.Minute, "Europe/Berlin", "2026-03-20T00:00:00Z", "2026-03-29T03:00:00+02:00"},
		{"before a repeated time", 25, 150 * time.Minute, "Europe/Berlin", "2026-10-25T02:10:00+02:00", "2026-10-25T02:30:00+02:00"},
		{"between its two showings", 25, 150 * time.Minute, "Europe/Berlin", "2026-10-25T02:10:00+01:00", "2026-11-25T02:30:00+01:00"},
	} {
		month := calendarIn(t, Month, c.zone)
		month.FirstDay, month.FirstSecond = c.day, int(c.clock.Seconds())
		if got := month.End(instantOf(t, c.now)); got != instantOf(t, c.want) {
			t.Errorf("%s: ends at %v, want %s", c.why, time.Unix(0, got).UTC(), c.want)
		}
	}
}

// A period ends exactly where its name on the zone's wall calendar changes.
func TestCalendarEndsWhereTheDateChanges(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, zone := range []string{
		"UTC", "Europe/Berlin", "America/Havana", "America/Santiago", "Asia/Beirut", "Africa/Cairo", "America/Nuuk",
		"Australia/Lord_Howe", "Antarctica/Troll", "Pacific/Kiritimati", "Africa/Casablanca", "Atlantic/Azores",
	} {
		for period := Day; period <= Year; period++ {
			c := calendarIn(t, period, zone)
			name := func(nanos int64) string {
				at := time.Unix(0, nanos).In(c.Zone)
				if period == Week {
					return fmt.Sprint(at.ISOWeek())
				}
				return at.Format([...]string{Day: "2006-01-02", Month: "2006-01", Year: "2006"}[period])
			}
			for start := c.End(instantOf(t, "2026-01-01T00:00:00Z")); start < instantOf(t, "2042-01-01T00:00:00Z"); {
				end := c.End(start)
				within := start + random.Int64N(end-start)
				if name(end-1) != name(start) || name(end) == name(start) || c.End(within) != end || c.End(end-1) != end ||
					uint64(end-start) < c.shortest().nanos {
					t.Fatalf("%v from %v ends at %v", c, time.Unix(0, start).UTC(), time.Unix(0, end).UTC())
				}
				start = end
			}
		}
	}
}

func TestCalendarWindowCountsLikeCounters(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for period := Day; period <= Year; period++ {
		limit := Limit{Window: true, Count: 5, Calendar: calendarIn(t, period, "Europe/Berlin")}
		now, stored := instantOf(t, "2027-10-01T00:00:00Z"), int64(0)
		used := map[int64]int64{} // by the window's end
		for range 1000 {
			end := limit.Calendar.End(now)
			if now += random.Int64N(int64(limit.Calendar.shortest().nanos) / 8); random.IntN(10) == 0 {
				now = max(now, end-random.Int64N(2))
			}
			end = limit.Calendar.End(now)
			quantity := 1 + random.Int64N(2)
			var d Decision
			if err := Decide(stored, now, &limit, quantity, &d); err != nil {
				t.Fatal(err)
			}
			wait := uint64(end - now)
			if used[end]+quantity <= limit.Count {
				used[end], wait, stored = used[end]+quantity, 0, d.TAT
			}
			if d.Limited != (wait > 0) || d.RetryNanos != wait || d.Remaining != limit.Count-used[end] {
				t.Fatalf("%v at %v: %+v with %d used", limit.Calendar, time.Unix(0, now).UTC(), d, used[end])
			}
		}
	}
}

func TestLimitsThatThisPackageCannotDecide(t *testing.T) {
	for want, limit := range map[error]Limit{
		ErrNoTAT:    {Window: true, Kind: Log, Count: 1, Period: 1},
		ErrZeroRate: {Window: true, Count: 1, Calendar: &Calendar{Period: Year + 1}},
	} {
		if err := Decide(0, 0, &limit, 1, new(Decision)); err != want {
			t.Errorf("%+v: %v, want %v", limit, err, want)
		}
	}
}
