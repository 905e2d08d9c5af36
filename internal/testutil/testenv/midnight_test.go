package testenv

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAvoidMidnight(t *testing.T) {
	for name, test := range map[string]struct {
		at, want string
		zones    []string
	}{
		"noon":               {"2000-01-31T12:00:00Z", "2000-01-31T12:00:00Z", nil},
		"the end of a month": {"2000-01-31T23:57:00Z", "2000-02-01T00:00:01Z", nil},
		"another zone":       {"2000-01-31T14:57:00Z", "2000-01-31T15:00:01Z", []string{"Asia/Tokyo"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			at, _ := time.Parse(time.RFC3339, test.at)
			time.Sleep(time.Until(at))
			AvoidMidnight(t, test.zones...)
			if got := time.Now().UTC().Format(time.RFC3339); got != test.want {
				t.Errorf("%s: the test begins at %s, want %s", name, got, test.want)
			}
			lastMinute := time.Now().Truncate(24 * time.Hour).Add(24*time.Hour - time.Minute)
			time.Sleep(time.Until(lastMinute))
			if AvoidMidnight(t); !time.Now().Equal(lastMinute) {
				t.Errorf("%s: a restart has waited in the middle of the test", name)
			}
		})
	}
}
