package resp

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// AppendThrottle writes what a Writer would.
func TestAppendThrottle(t *testing.T) {
	integers := []int64{math.MinInt64, -1000, -2, -1, 0, 1, 9, 10, 99, 100, 999, 1000, 1022, 1023, 1024, 1025, 10000, math.MaxInt64 - 1, math.MaxInt64}
	for i, limit := range integers {
		for j, reset := range integers {
			limited := (i+j)%2 == 0
			remaining, retry := integers[(i+1)%len(integers)], integers[(j+1)%len(integers)]
			var w Writer
			w.BulkString("before")
			got := AppendThrottle(slices.Clip(w.Buf), limited, limit, remaining, retry, reset)
			w.Array(5)
			w.Bool(limited)
			for _, n := range []int64{limit, remaining, retry, reset} {
				w.Int(n)
			}
			if string(got) != string(w.Buf) {
				t.Fatalf("got %q, want %q", got, w.Buf)
			}
		}
	}
	want := "*5\r\n:0\r\n:16\r\n:15\r\n:-1\r\n:2\r\n"
	if got := string(AppendThrottle(nil, false, 16, 15, -1, 2)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Integers of every length are right in every place, on both sides of each step in how they are written.
func TestAppendThrottleDigits(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	integers := []int64{shortInts - 2, shortInts - 1, shortInts, math.MaxUint32, math.MaxUint32 + 1}
	for n := range int64(2100) {
		integers = append(integers, n-2, n*1000, n*1_000_001, random.Int64()>>random.IntN(63))
	}
	for power := int64(10); power < 1e18; power *= 10 {
		integers = append(integers, power-1, power, power+1)
	}
	for _, n := range integers {
		for _, other := range []int64{-1, 7, 54_321, math.MinInt64} {
			for place := range 4 {
				reply := [4]int64{other, other, other, other}
				reply[place] = n
				got := AppendThrottle(nil, true, reply[0], reply[1], reply[2], reply[3])
				if want := fmt.Sprintf("*5\r\n:1\r\n:%d\r\n:%d\r\n:%d\r\n:%d\r\n", reply[0], reply[1], reply[2], reply[3]); string(got) != want {
					t.Fatalf("got %q, want %q", got, want)
				}
			}
		}
	}
}

// AppendThrottleAll writes what a Writer would.
func TestAppendThrottleAll(t *testing.T) {
	for i, retry := range []int64{-1, 0, 1, 1022, 1023, 60_000, math.MaxInt64} {
		for _, limits := range []int{1, 9, 10, 64, math.MaxInt} {
			limited, decisive := i%2 == 0, limits-1
			var w Writer
			w.BulkString("before")
			got := AppendThrottleAll(slices.Clip(w.Buf), limited, decisive, retry, limits)
			w.Array(4)
			w.Bool(limited)
			w.Int(int64(decisive))
			w.Int(retry)
			w.Array(limits)
			if string(got) != string(w.Buf) {
				t.Fatalf("got %q, want %q", got, w.Buf)
			}
		}
	}
}
