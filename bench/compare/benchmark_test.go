package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestParseThrottleReply(t *testing.T) {
	got, err := parseThrottleReply("0\n101\n100\n-1\n1")
	if want := [5]int64{0, 101, 100, -1, 1}; err != nil || got != want {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for _, reply := range []string{"", "ERR unknown command 'cl.throttle'", "0\n101\n100\n-1", "0\n101\n100\n-1\nx", "0\n1\n2\n3\n4\n5"} {
		if got, err := parseThrottleReply(reply); err == nil {
			t.Errorf("%q: accepted as %v", reply, got)
		}
	}
}

// The process is named as awkwardly as it can be.
func TestParseChildTimes(t *testing.T) {
	const stat = "77 (a ) 1 2) S 1 77 77 0 -1 4194560 100 200 0 0 31 32 33 34 20 0 1 0 5 6 7"
	if got, err := parseChildTimes(stat); err != nil || got != 670*time.Millisecond {
		t.Errorf("got %v, %v, want 0.67s", got, err)
	}
	for _, stat := range []string{"", "77 (a) S 1 2 3", strings.Replace(stat, " 33 ", " x ", 1)} {
		if got, err := parseChildTimes(stat); err == nil {
			t.Errorf("%q: accepted as %v", stat, got)
		}
	}
}

func TestThreadTimes(t *testing.T) {
	task := t.TempDir()
	write := func(thread, schedstat string) {
		folder := filepath.Join(task, thread)
		if err := os.MkdirAll(folder, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(folder, "schedstat"), []byte(schedstat), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	read := func() threadTimes {
		times, err := readThreadTimes(task)
		if err != nil {
			t.Fatal(err)
		}
		return times
	}
	write("100", "5000 77 3\n")
	write("101", "1000 77 3\n")
	before := read()
	write("100", "9000 99 4\n")
	write("102", "300 0 1\n") // started in between: all of its time counts
	after := read()
	if spent, err := after.since(before); err != nil || spent != 4300*time.Nanosecond {
		t.Errorf("spent %v, %v, want 4.3µs", spent, err)
	}
	if _, err := before.since(after); err == nil {
		t.Error("the end of thread 102 went unnoticed")
	}
	write("100", "many\n")
	if times, err := readThreadTimes(task); err == nil {
		t.Errorf("schedstat without a number read as %v", times)
	}
}
