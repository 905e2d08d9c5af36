package resp

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// nextThrottleAll says what NextThrottleAll and NextLimit find in input, where that is a part of a larger buffer.
func nextThrottleAll(input []byte, limits Limits) (words string, n int) {
	parser := Parser{Limits: limits}
	input = append(bytes.Clone(input), "\r\n99999999\r\n$1\r\n1\r\n"...)[:len(input)]
	count, n := parser.NextThrottleAll(input)
	if n == 0 {
		return "none", 0
	}
	for range count {
		var integers [4]int64
		key, size := NextLimit(input[n:], &integers)
		if size == 0 {
			return "none", 0
		}
		words += fmt.Sprintf("%q %v ", key, integers)
		n += size
	}
	return words, n
}

// checkThrottleAll holds what is taken against what Next makes of the same input.
func checkThrottleAll(t *testing.T, input []byte) {
	t.Helper()
	got, size := nextThrottleAll(input, DefaultLimits())
	if size == 0 {
		return
	}
	parser := Parser{Limits: DefaultLimits()}
	words, n, err := parser.Next(input, nil)
	if err != nil || n != size || len(words)%LimitArguments != 1 || !bytes.EqualFold(words[0], []byte("CL.MTHROTTLE")) {
		t.Fatalf("%.200q: %s of %d bytes, and by Next %q of %d, %v", input, got, size, words, n, err)
	}
	want := ""
	for words = words[1:]; len(words) > 0; words = words[LimitArguments:] {
		var integers [4]int64
		for i := range integers {
			integers[i], _ = ParseInt(words[1+i])
		}
		want += fmt.Sprintf("%q %v ", words[0], integers)
	}
	if got != want {
		t.Errorf("%.200q: %s, want %s", input, got, want)
	}
}

func throttleAll(limits ...string) string {
	words := append([]string{"CL.MTHROTTLE"}, strings.Fields(strings.Join(limits, " "))...)
	text := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		text += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}
	return text
}

var (
	shortAllCalls = []string{
		throttleAll("a 1 2 3 4", "b 5 6 7 8"),
		throttleAll("{user:8831}:minute 19 100 60 1", "{user:8831}:day 0 99999999 00086400 0", "c 1 2 3 4"),
		throttleAll(strings.Repeat("k 1 2 3 4 ", 19)),
		throttleAll(strings.Repeat("k", 99)+" 1 2 3 4", "b 1 2 3 4") + "*1\r\n$4\r\nPING\r\n",
		strings.Replace(throttleAll("a 1 2 3 4", "b 5 6 7 8"), "CL.MTHROTTLE", "cl.mThrottle", 1),
	}
	otherAllCalls = []string{
		"", "*11\r\n", throttle("k", "1", "2", "3"),
		throttleAll("a 1 2 3 4"),
		throttleAll("a 1 2 3 4", "b 5 6 7"),
		throttleAll("a 1 2 3 4", "b 5 6 7 -8"),
		throttleAll("a 1 2 3 4", "b WINDOW 6 7 8"),
		throttleAll("a 1 2 3 4", "b 5 6 7 123456789"),
		throttleAll("a 1 2 3 4", strings.Repeat("k", 100)+" 1 2 3 4"),
		throttleAll(strings.Repeat("k 1 2 3 4 ", 20)),
		strings.Replace(throttleAll("a 1 2 3 4", "b 5 6 7 8"), "CL.MTHROTTLE", "CL\x0eMTHROTTLE", 1),
	}
)

// TestNextThrottleAll: a call is taken as Next does, or left, whatever byte of it is changed and wherever it is cut.
func TestNextThrottleAll(t *testing.T) {
	for _, input := range shortAllCalls {
		if got, _ := nextThrottleAll([]byte(input), DefaultLimits()); got == "none" {
			t.Errorf("%.80q is left", input)
		}
	}
	for _, input := range otherAllCalls {
		if got, _ := nextThrottleAll([]byte(input), DefaultLimits()); got != "none" {
			t.Errorf("%.80q: %s", input, got)
		}
	}
	for _, input := range append(shortAllCalls, otherAllCalls...) {
		if len(input) > 300 {
			continue
		}
		for i := range len(input) {
			checkThrottleAll(t, []byte(input[:i]))
			for change := i % changeStep; change < 256; change += changeStep {
				changed := []byte(input)
				changed[i] = byte(change)
				checkThrottleAll(t, changed)
			}
		}
	}
	if got, _ := nextThrottleAll([]byte(shortAllCalls[0]), UnauthenticatedLimits()); got != "none" {
		t.Error("taken from one who has to authenticate:", got)
	}
}

func FuzzNextThrottleAll(f *testing.F) {
	for _, input := range append(shortAllCalls, otherAllCalls...) {
		f.Add([]byte(input))
	}
	f.Fuzz(checkThrottleAll)
}
