package policy

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

func onlyCycle(value string) Assignments {
	return Assignments{{Subject: []byte(CycleSubject), Value: []byte(value), EndMillis: limitstate.Lasting}}
}

// Many more times than a Resolver remembers each get their own limit, and displace no other derivation.
func TestEachTimeOfDayHasItsOwnCounter(t *testing.T) {
	set := mustParse(t, "api a 5/month\napi b 5/month@Asia/Tokyo\n")
	var r Resolver
	for second := 1; second < 24*60*60; second += 7 {
		cycle := fmt.Sprintf("%dT%02d:%02d:%02d", 1+second%2*30, second/3600, second/60%60, second%60)
		for _, l := range r.Choose(set, set.Policies[0], nil, onlyCycle(cycle), 0).Limits {
			want := *l
			want.complete()
			_, _, shape, _ := policykey.Split([]byte(l.KeySuffix))
			read, ok := LimitOfShape(string(shape))
			if l.Rule.Calendar.FirstSecond != second || !reflect.DeepEqual(*l, want) || !ok || !calendar.Same(read.Calendar, l.Rule.Calendar) {
				t.Fatalf("cycle %s: got %+v, whose shape reads as %v; want %+v", cycle, *l, read.Calendar, want)
			}
		}
	}
	if len(r.derived) != 4 {
		t.Errorf("%d derivations are remembered, want one for each of two days and two limits", len(r.derived))
	}
}

func TestTimesOfDayThatShareAPlaceStayApart(t *testing.T) {
	set := mustParse(t, "api a 5/month\n")
	var r Resolver
	for _, second := range []int{1, 1 + len(timedLimits{}), 1} {
		if got := r.atSecond(set.Policies[0].Limits[0], second).Rule.Calendar.FirstSecond; got != second {
			t.Errorf("asked for the second %d, got %d", second, got)
		}
	}
}

func TestTimeOfDayCountsAsAnAssignment(t *testing.T) {
	for cycle, want := range map[string]bool{"15": true, "15T18:30": false} {
		as := onlyCycle(cycle)
		for len(as) < limitstate.MaxAssignments {
			as = as.With(limitstate.Assignment{Subject: fmt.Append(nil, "lapi:", len(as)), EndMillis: limitstate.Lasting})
		}
		if _, fits := as.Fit(); fits != want {
			t.Errorf("with the cycle %s, 64 assignments fit: %v, want %v", cycle, fits, want)
		}
	}
}
