package health

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A testWatch is a Watch with two loops, whose time and scripts a test sets.
type testWatch struct {
	Watch
	now     time.Duration
	scripts map[string]bool
}

func newTestWatch() *testWatch {
	w := &testWatch{now: time.Hour, scripts: map[string]bool{}}
	w.Uptime = func() time.Duration { return w.now }
	w.HasScript = func(sha string) bool { return w.scripts[sha] }
	w.Tallies = make([]Tally, 2)
	return w
}

// succeed and fail count on different loops.
func (w *testWatch) succeed(user, command string, n int) { w.Tallies[0].CountCalls(user, command, n) }

func (w *testWatch) fail(key ErrorKey, e Error, n int) {
	for range n {
		w.Tallies[1].CountCalls(key.User, key.Command, 1)
		w.Tallies[1].CountError(key, func() Error { return e })
	}
}

// reportAfter samples, and then lets time pass.
func (w *testWatch) reportAfter(wait time.Duration) (r Report) {
	w.collect(w.now)
	w.now += wait
	w.collect(w.now)
	r.addErrors(w.history.findings(w.now), w.now, false)
	return r
}

var failedCheck = ErrorKey{User: "app", Command: "cl.check", Code: "ERR", Weight: Failure}

func TestWhenErrorsAreAProblem(t *testing.T) {
	for _, row := range []struct {
		name          string
		weight        Weight
		errors        int
		user, command string
		successes     int
		isProblem     bool
	}{
		{"two typos on an idle server", Failure, 2, "", "", 0, false},
		{"all of a few calls", Failure, 3, "", "", 0, true},
		{"exactly 1%", Failure, 10, "app", "cl.check", 990, true},
		{"just under 1%", Failure, 10, "app", "cl.check", 991, false},
		{"rare bad input", Failure, 24, "app", "cl.check", 413_000, false},
		{"beside another user", Failure, 3, "shop", "cl.check", 413_000, true},
		{"beside another command", Failure, 3, "app", "cl.throttle", 413_000, true},
		{"a monitor", Note, 1000, "", "", 0, false},
		{"one closed client", Loss, 1, "app", "cl.check", 413_000, true},
	} {
		w, key := newTestWatch(), failedCheck
		key.Weight = row.weight
		w.succeed(row.user, row.command, row.successes)
		w.fail(key, Error{}, row.errors)
		if r := w.reportAfter(0); (len(r.Problems) == 1) != row.isProblem || len(r.Problems)+len(r.Notes) != 1 {
			t.Errorf("%s: got %+v, want a problem (%t) or else a note", row.name, r, row.isProblem)
		}
	}
}

func TestProblemEndsAMinuteAfterItsErrors(t *testing.T) {
	w := newTestWatch()
	for range 300 { // five minutes in which every call fails
		w.fail(failedCheck, Error{}, 5)
		if r := w.reportAfter(time.Second); len(r.Problems) != 1 {
			t.Fatalf("while the errors go on: %+v", r)
		}
	}
	if r := w.reportAfter(58 * time.Second); len(r.Problems) != 1 || !strings.Contains(r.Problems[0].Text, "5 times") {
		t.Errorf("59 s after the last 5 errors: %+v", r)
	}
	if r := w.reportAfter(time.Second); len(r.Problems)+len(r.Notes)+len(w.history.calls) > 0 {
		t.Errorf("a minute after the last error: %+v, with the calls %v", r, w.history.calls)
	}
}

func TestOnlyCallsOfTheLastMinuteCount(t *testing.T) {
	w := newTestWatch()
	w.succeed("app", "cl.check", 1_000_000)
	w.reportAfter(30 * time.Second)
	w.fail(failedCheck, Error{}, 10)
	if r := w.reportAfter(29 * time.Second); len(r.Problems) != 0 {
		t.Errorf("within a minute of the good calls: %+v", r)
	}
	if r := w.reportAfter(time.Second); len(r.Problems) != 1 {
		t.Errorf("a minute after the good calls: %+v", r)
	}
}

func TestErrorsOfOneCommandAddUp(t *testing.T) {
	w, other := newTestWatch(), failedCheck
	other.Code = "WRONGTYPE"
	w.succeed("app", "cl.check", 990)
	w.fail(failedCheck, Error{What: "rarer"}, 4)
	w.fail(other, Error{What: "commoner"}, 6)
	r := w.reportAfter(0)
	if len(r.Problems) != 1 || !strings.HasPrefix(r.Problems[0].Text, "commoner 6 times") || !strings.Contains(r.Problems[0].Text, "10 of 1,000 failed") {
		t.Errorf("%+v", r)
	}
}

func TestNoScriptFailsOnlyWhileNobodySendsTheScript(t *testing.T) {
	w, key := newTestWatch(), ErrorKey{User: "app", Command: "evalsha", Code: NoScript, Weight: Failure}
	w.fail(key, Error{Script: "a"}, 100)
	if r := w.reportAfter(0); len(r.Problems) != 0 {
		t.Errorf("before the client could answer: %+v", r)
	}
	if r := w.reportAfter(scriptGrace); len(r.Problems) != 1 {
		t.Errorf("without the script: %+v", r)
	}
	w.scripts["a"] = true
	w.reportAfter(0)
	delete(w.scripts, "a")
	if r := w.reportAfter(0); len(r.Problems)+len(r.Notes) != 0 {
		t.Errorf("after the script was sent, and flushed again: %+v", r)
	}
}

func TestFloodOfMadeUpCommandsHidesNothing(t *testing.T) {
	w := newTestWatch()
	w.fail(failedCheck, Error{What: "failure"}, 3)
	w.fail(ErrorKey{Code: "TLS"}, Error{What: "lasting note"}, 5)
	for i := range 10_000 {
		w.fail(ErrorKey{User: "app", Command: fmt.Sprint(i), Code: UnknownCommand}, Error{What: "hunter2"}, 1)
		if i%100 == 0 {
			w.collect(w.now)
		}
	}
	r := w.reportAfter(0)
	if len(r.Problems) != 1 || len(r.Notes) != 1 || !strings.HasPrefix(r.Notes[0], "lasting note") || len(w.history.notes) > maxNoteSeries {
		t.Errorf("%d series give %+v", len(w.history.notes), r)
	}
}

func TestFewErrorsOfAHandshakeOrATypistAreNoNote(t *testing.T) {
	w := newTestWatch()
	w.fail(ErrorKey{Command: "ping", Code: "NOAUTH"}, Error{What: "a replica"}, 2)
	w.fail(ErrorKey{Command: "hunter2", Code: UnknownCommand}, Error{What: "a password"}, 2)
	w.fail(ErrorKey{Command: "zadd", Code: UnknownCommand, Weight: Failure}, Error{What: "a write"}, 2)
	if r := w.reportAfter(0); len(r.Problems) != 0 || len(r.Notes) != 1 || !strings.HasPrefix(r.Notes[0], "a write") {
		t.Errorf("%+v", r)
	}
}

func TestCounterCountsOnlyItsGrowth(t *testing.T) {
	w := newTestWatch()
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
		w.now += step.after
		w.sample(&State{Counters: []Counter{{Error{What: "has closed a client"}, Loss, step.total}}})
		var got int64
		for _, f := range w.history.findings(w.now) {
			got += f.total
		}
		if got != step.want {
			t.Errorf("after %s, the last minute has %d errors, want %d", step.what, got, step.want)
		}
	}
}
