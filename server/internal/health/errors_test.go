package health

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestWhenErrorsAreAProblem(t *testing.T) {
	burst := []int{100, 100, 100, 100, 100}
	for name, row := range map[string]struct {
		cause            Cause
		seconds          []int
		now, success     int
		othersDecide, is bool
	}{
		"a typo":                {ByClient, []int{100}, 101, 0, false, false},
		"a few among successes": {ByClient, burst[1:], 101, 101, false, false},
		"all of a few calls":    {ByClient, []int{60, 80, 100}, 101, 50, false, true},
		"a burst":               {ByClient, burst, 109, 109, false, true},
		"calls work again":      {ByClient, burst, 111, 105, false, false},
		"no call since":         {ByClient, burst, 159, 100, false, true},
		"a minute ago":          {ByClient, burst, 160, 0, false, false},
		"every 20 seconds":      {ByClient, append([]int{80}, burst...), 119, 119, false, true},
		"one a minute":          {ByClient, []int{100, 159, 218, 277, 336}, 337, 0, false, false},
		"loading":               {ByState, burst, 102, 0, true, true},
		"loaded":                {ByState, burst, 104, 0, false, false},
		"two failovers":         {ByState, append([]int{70}, burst...), 111, 0, false, false},
		"a plain client":        {ByRedirection, burst, 101, 0, false, true},
		"a cluster client":      {ByRedirection, burst, 101, 0, true, false},
		"a closed client":       {ByLoss, []int{100}, 105, 105, false, true},
		"harmless":              {Harmless, burst, 100, 0, false, false},
	} {
		var errors recentErrors
		at := func(second int) time.Duration { return time.Duration(second) * time.Second }
		for _, second := range row.seconds {
			errors.add(ErrorKey{Code: "ERR"}, 1, at(second), func() Error { return Error{Cause: row.cause} })
		}
		var r Report
		r.addErrors(errors.current(at(row.now)), at(row.now), at(row.success), row.othersDecide)
		if (len(r.Problems) == 1) != row.is {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

func TestCommonestErrorOutlastsAFloodUntilItIsMended(t *testing.T) {
	var errors recentErrors
	isMended := false
	errors.add(ErrorKey{Code: "rarer"}, 6, 0, func() Error { return Error{What: "rarer"} })
	errors.add(ErrorKey{Code: "commonest"}, 7, 0, func() Error { return Error{What: "commonest", IsMended: func() bool { return isMended }} })
	for i := range 1000 {
		errors.add(ErrorKey{Code: UnknownCommand, Command: fmt.Sprint(i)}, 1, 0, func() Error { return Error{What: "hunter2"} })
	}
	for _, want := range []string{"commonest 7 times", "rarer 6 times"} {
		var r Report
		r.addErrors(errors.current(0), 0, 0, false)
		if len(errors.all) > maxSeries || len(r.Problems) != 1 || !strings.HasPrefix(r.Problems[0].Text, want) || strings.Contains(fmt.Sprint(r), "hunter2") {
			t.Errorf("%+v", r)
		}
		isMended = true
	}
}

func TestCounterCountsOnlyItsGrowth(t *testing.T) {
	var now time.Duration
	w := Watch{Options: Options{Uptime: func() time.Duration { return now }}}
	for _, step := range []struct {
		what        string
		after       time.Duration
		total, want int64
	}{
		{"the first errors", time.Second, 5, 5},
		{"no new error", time.Second, 5, 5},
		{"two more", time.Second, 7, 7},
		{"a quiet minute", time.Minute, 7, 0},
		{"CONFIG RESETSTAT", time.Second, 0, 0},
		{"one after that", time.Second, 1, 1},
	} {
		now += step.after
		w.sample(&State{Counters: []Counter{{Error{What: "has closed a client"}, step.total}}})
		var got int64
		for _, s := range w.errors.current(now) {
			got += s.count
		}
		if got != step.want {
			t.Errorf("after %s, the last minute has %d errors, want %d", step.what, got, step.want)
		}
	}
}
