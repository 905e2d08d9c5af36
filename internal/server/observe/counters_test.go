package observe

import (
	"fmt"
	"testing"
	"time"
)

// TestErrorKindsAreBounded: 128 kinds of errors are counted apart, the 129th in the total only.
func TestErrorKindsAreBounded(t *testing.T) {
	s := NewCounters(1)
	for i := range maxErrorKinds + 1 {
		s.Fail(NoCommand, fmt.Appendf(nil, "-KIND%d text\r\n", i))
	}
	s.Fail(NoCommand, []byte("-KIND0 again\r\n"))
	s.Fail(0, []byte("-noword\r\n"))
	if len(s.Errors) != maxErrorKinds || s.Errors["KIND0"] != 2 || s.Errors["KIND127"] != 1 || s.Errors["KIND128"] != 0 {
		t.Errorf("%d kinds: %v", len(s.Errors), s.Errors)
	}
	if s.ErrorReplies != maxErrorKinds+3 || s.ByCommand[0].Failed != 1 {
		t.Errorf("%d errors, %d failed", s.ErrorReplies, s.ByCommand[0].Failed)
	}
}

// TestSettle: what is in a tally is in the record once, and durations only of what was timed.
func TestSettle(t *testing.T) {
	r := NewRecord(3)
	var tally Tally
	for range 2 {
		tally.Reads++
		tally.OutputBytes += 100
		tally.Count(1, 4, 400*time.Nanosecond, true)
		tally.Count(2, 1, time.Millisecond, false)
		r.Settle(&tally, 1)
		r.Settle(&tally, 2) // there is nothing in it
	}
	if want := (Activity{Reads: 2, OutputBytes: 200}); r.Activity != want || tally.Activity != (Activity{}) {
		t.Errorf("%+v, %+v left", r.Activity, tally.Activity)
	}
	if r.Commands != 10 || r.ByCommand[1] != (CommandCounters{Calls: 8, Nanos: 800}) || r.ByCommand[2] != (CommandCounters{Calls: 2, Nanos: 2e6}) {
		t.Errorf("%d commands: %+v", r.Commands, r.ByCommand)
	}
	if timed := r.Durations(1); timed.Total() != 8 || timed.Percentile(100) != 100 || r.Durations(2) != nil {
		t.Errorf("%d calls of up to %d ns, and %v", timed.Total(), timed.Percentile(100), r.Durations(2))
	}
	r.Reset()
	if r.Commands != 0 || len(r.ByCommand) != 3 || r.ByCommand[1].Calls != 0 {
		t.Errorf("after a reset %+v", r.Counters)
	}
}

// TestTallyIsFull: a tally takes as many runs as it promises.
func TestTallyIsFull(t *testing.T) {
	r := NewRecord(1)
	var tally Tally
	counted := 0
	for ; !tally.Full(); counted++ {
		tally.Count(0, 1, 1, true)
	}
	r.Settle(&tally, 1)
	if counted != tallyRuns || r.Commands != tallyRuns || tally.Full() {
		t.Errorf("%d were counted, %d settled", counted, r.Commands)
	}
}

// TestAddCounters: every counter of another loop is added.
func TestAddCounters(t *testing.T) {
	one := NewCounters(1)
	one.Activity = Activity{1, 2, 3, 4, 20, 21}
	one.Commands, one.QueryLimitCloses, one.OutputLimitCloses, one.EvictedClients = 7, 8, 9, 12
	one.ByCommand[0] = CommandCounters{Calls: 10, Nanos: 11}
	one.Reject(0)
	one.Fail(0, []byte("-ERR no\r\n"))
	sum := NewCounters(1)
	sum.Add(&one)
	sum.Add(&one)
	if got, want := fmt.Sprintf("%+v", sum), "{Activity:{Reads:2 Writes:4 InputBytes:6 OutputBytes:8 Borrowed:40 Sent:42} "+
		"Commands:14 ErrorReplies:2 OutOfMemoryReplies:0 QueryLimitCloses:16 OutputLimitCloses:18 EvictedClients:24 "+
		"ByCommand:[{Calls:20 Rejected:2 Failed:2 Nanos:22}] Errors:map[ERR:2]}"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// BenchmarkSettle measures what it costs a loop to count a batch of one command and to publish that, except for the lock.
func BenchmarkSettle(b *testing.B) {
	r := NewRecord(200)
	var tally Tally
	for now := int64(0); b.Loop(); now += 1000 {
		tally.Count(7, 16, 1600, true)
		r.Settle(&tally, now)
	}
}
