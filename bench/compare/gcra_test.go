package main

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// The emission interval of this story is an hour, so that the seconds it takes to tell are lost in the rounding.
func TestScriptReplies(t *testing.T) {
	s := startRedis(t)
	for i, step := range []struct {
		arguments string // key, max_burst, count, period, quantity
		want      [5]int64
	}{
		{"a 2 1 3600 0", [5]int64{0, 3, 3, -1, 0}}, // a look at a full bucket
		{"a 2 1 3600 1", [5]int64{0, 3, 2, -1, 3600}},
		{"a 2 1 3600 1", [5]int64{0, 3, 1, -1, 7200}},
		{"a 2 1 3600 2", [5]int64{1, 3, 1, 3600, 7200}}, // one too many for now
		{"a 2 1 3600 1", [5]int64{0, 3, 0, -1, 10800}},  // and it took nothing
		{"a 2 1 3600 1", [5]int64{1, 3, 0, 3600, 10800}},
		{"a 2 1 3600 3", [5]int64{1, 3, 0, 10800, 10800}},
		{"a 2 1 3600 4", [5]int64{1, 3, 0, -1, 10800}}, // more than the bucket ever holds
		{"a 2 1 3600 0", [5]int64{0, 3, 0, -1, 10800}},
		{"b 2 1 3600 3", [5]int64{0, 3, 0, -1, 10800}}, // another key, the whole bucket at once
		{"b 5 1 3600 1", [5]int64{0, 6, 2, -1, 14400}}, // a wider limit goes on from the same TAT
		{"c -1 1 3600 1", [5]int64{1, 0, 0, -1, 0}},    // a limit of 0 refuses everything
		{"d 0 7 25200 1", [5]int64{0, 1, 0, -1, 3600}}, // count and period share out to the same interval
		{"d 0 7 25200 1", [5]int64{1, 1, 0, 3600, 3600}},
		{"e 100 1000 60 1", [5]int64{0, 101, 100, -1, 1}}, // the load's own limit
	} {
		arguments := strings.Fields(step.arguments)
		call := append([]string{"eval", gcraScript, "1"}, arguments...)
		if got := strings.Fields(s.mustCall(t, call...)); fmt.Sprint(got) != fmt.Sprint(step.want) {
			t.Errorf("step %d, %s: got %v, want %v", i, step.arguments, got, step.want)
		}
	}
	if reply := s.mustCall(t, "EXISTS", "c"); reply != "0" {
		t.Error("a denied call created its key")
	}
}

// What is stored is the TAT in microseconds, with all of its digits, under a TTL that ends with it.
func TestScriptStoresTAT(t *testing.T) {
	s := startRedis(t)
	before := time.Now().UnixMicro()
	s.mustCall(t, "eval", gcraScript, "1", "a", "0", "1", "3600", "1")
	after := time.Now().UnixMicro()

	const hourMicros = 3600 * 1_000_000
	tat, err := strconv.ParseInt(s.mustCall(t, "GET", "a"), 10, 64)
	if err != nil || tat < before+hourMicros || tat > after+hourMicros {
		t.Errorf("stored TAT %d, %v, want %d to %d", tat, err, before+hourMicros, after+hourMicros)
	}
	expiry, err := strconv.ParseInt(s.mustCall(t, "PEXPIRETIME", "a"), 10, 64)
	if early, late := tat/1000-2, after/1000+hourMicros/1000+2; err != nil || expiry < early || expiry > late {
		t.Errorf("expiry at %d ms, %v, want %d to %d", expiry, err, early, late)
	}
}

func TestScriptRecovers(t *testing.T) {
	s := startRedis(t)
	// Moving the stored TAT back by the emission interval stands for that much time passing.
	call := []string{"eval", gcraScript, "1", "a", "0", "1", "3600", "1"}
	for range 2 {
		if got := s.mustCall(t, call...); got != "0\n1\n0\n-1\n3600" {
			t.Fatalf("call on a full bucket: %q", got)
		}
		if got := s.mustCall(t, call...); !strings.HasPrefix(got, "1\n1\n0\n") {
			t.Fatalf("call within the interval: %q", got)
		}
		s.mustCall(t, "DECRBY", "a", "3600000000")
	}
}
