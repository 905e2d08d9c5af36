package observe

import (
	"fmt"
	"strings"
	"testing"
)

// TestSlowLog: the list keeps the last ones, and their numbers go on after a reset.
func TestSlowLog(t *testing.T) {
	var s SlowLog
	ids := func(n int64) (ids []int64) {
		for _, c := range s.Last(n) {
			ids = append(ids, c.ID)
		}
		return ids
	}
	for range 5 {
		s.Add(SlowCommand{}, 3)
	}
	for n, want := range map[int64]string{-1: "[4 3 2]", 0: "[]", 2: "[4 3]", 9: "[4 3 2]"} {
		if got := fmt.Sprint(ids(n)); got != want {
			t.Errorf("the last %d are %s, want %s", n, got, want)
		}
	}
	if s.Add(SlowCommand{}, 1); s.Len() != 1 {
		t.Errorf("%d are kept, and should be 1", s.Len())
	}
	s.Reset()
	s.Add(SlowCommand{}, 3)
	if got := fmt.Sprint(ids(-1)); got != "[6]" {
		t.Errorf("after a reset there are %s", got)
	}
}

// TestTrimmed: words are kept up to the limits, and past them it is said how much is missing.
func TestTrimmed(t *testing.T) {
	for _, test := range []struct {
		words, length int
		last          string
	}{
		{1, slowWordBytes, strings.Repeat("x", slowWordBytes)},
		{1, slowWordBytes + 1, strings.Repeat("x", slowWordBytes) + "... (1 more bytes)"},
		{slowWords, 1, "x"},
		{slowWords + 1, 1, "... (2 more arguments)"},
	} {
		var words [][]byte
		for range test.words {
			words = append(words, []byte(strings.Repeat("x", test.length)))
		}
		got := Trimmed(words)
		if len(got) != min(test.words, slowWords) || got[len(got)-1] != test.last {
			t.Errorf("%d words of %d bytes: %d, the last %q", test.words, test.length, len(got), got[len(got)-1])
		}
	}
}
