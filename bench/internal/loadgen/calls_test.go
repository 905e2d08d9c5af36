package loadgen

import (
	"math"
	"slices"
	"testing"

	"github.com/cellserver/cellserver/resp"
)

func TestZipf(t *testing.T) {
	const keys, calls = 1000, 400_000
	s := newSource(Workload{Form: Forms()[0], Keys: keys, Distribution: Zipf})
	counts := make([]float64, keys)
	for range calls {
		counts[s.choose()]++
	}
	slices.Sort(counts)
	slices.Reverse(counts)
	if counts[keys-1] == 0 {
		t.Error("a key is never chosen")
	}
	for _, rank := range []int{1, 10, 100} {
		want := calls * math.Log1p(1/float64(rank)) / math.Log(keys+1)
		if got := counts[rank-1]; math.Abs(got/want-1) > 0.1 {
			t.Errorf("key number %d has %.0f calls, want %.0f", rank, got, want)
		}
	}
}

// A reply is taken only when it is complete, wherever it is cut.
func TestRepliesInParts(t *testing.T) {
	three, err := FormNamed("three")
	if err != nil {
		t.Fatal(err)
	}
	reply := resp.AppendThrottleAll(nil, false, 0, -1, 3)
	for range 3 {
		reply = resp.AppendThrottle(reply, false, 10_000, 9998, -1, 7200)
	}
	c := checker{form: three}
	for cut := range reply {
		if n, err := c.next(reply[:cut]); n != 0 || err != nil {
			t.Fatalf("%q: %d bytes taken, %v", reply[:cut], n, err)
		}
	}
	if n, err := c.next(reply); n != len(reply) || err != nil || c.seen != (totals{1, 9998}) {
		t.Errorf("%d of %d bytes taken, %v, totals %+v", n, len(reply), err, c.seen)
	}
}
