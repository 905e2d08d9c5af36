package badclients

import (
	"fmt"
	"testing"
	"time"
)

func TestRepeatedRefusalIsLoggedNowAndThen(t *testing.T) {
	var w Watch
	for minute := range time.Duration(25) {
		if got, want := w.Count(Refusal{Permission, "incr", "app"}, minute*time.Minute), minute%10 == 0; got != want {
			t.Errorf("in minute %d: %v", minute, got)
		}
	}
	if got := w.Counts(); got != (Counts{Permission: 25}) {
		t.Error(got)
	}
}

func TestFloodHidesNoOtherReason(t *testing.T) {
	var w Watch
	lines := 0
	for i := range 1000 {
		if w.Count(Refusal{UnknownCommand, fmt.Sprint(i), "app"}, 0) {
			lines++
		}
	}
	if lines != maxLines || !w.Count(Refusal{Database, "select", "app"}, 0) {
		t.Errorf("%d lines, or none for SELECT", lines)
	}
}
