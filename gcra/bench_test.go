package gcra

import (
	"math"
	"testing"
	"time"
)

// benchmarkCalls are one call for each way through the arithmetic. The baseline to compare with is case=allowed.
var benchmarkCalls = []struct {
	name      string
	debtNanos int64 // of the stored TAT
	limit     Limit
	quantity  int64
}{
	{"case=allowed", 20e9, Limit{MaxBurst: 15, Count: 30, Period: 60}, 1},
	{"case=limited", 32e9, Limit{MaxBurst: 15, Count: 30, Period: 60}, 1},
	{"case=refund", 20e9, Limit{MaxBurst: 15, Count: 30, Period: 60}, -1},
	{"case=fast-rate", 1000, Limit{MaxBurst: 1000, Count: 360000, Period: 60}, 1},
	{"case=wide-tolerance", 20e9, Limit{MaxBurst: maxMaxBurst, Count: 1, Period: 86400}, 1},
	{"case=wide-interval", 20e9, Limit{MaxBurst: 4, Count: math.MaxInt64, Period: math.MaxInt64}, 1},
	{"case=window", 0, Limit{Count: 1000, Period: 60, Window: true}, 1},
	{"case=window-in-use", int64(time.Minute) - start%int64(time.Minute) + 5, Limit{Count: 1000, Period: 60, Window: true}, 1},
	{"case=error", 0, Limit{MaxBurst: 4, Count: 0, Period: 10}, 1},
	{"case=beyond", 20e9, Limit{MaxBurst: maxMaxBurst, Count: 1, Period: math.MaxInt64}, math.MinInt64},
}

// BenchmarkDecide uses the decision where it is, as the server does: taking its fields over costs about as much as working them
// out.
func BenchmarkDecide(b *testing.B) {
	for _, call := range benchmarkCalls {
		b.Run(call.name, func(b *testing.B) {
			var sum int64
			var decision Decision
			for b.Loop() {
				_ = Decide(start+call.debtNanos, start, &call.limit, call.quantity, &decision) // one fails, on purpose
				sum += decision.Remaining + decision.RetryAfter + decision.ResetAfter + decision.TAT
			}
		})
	}
}

// BenchmarkTake takes all, and then less than it wants.
func BenchmarkTake(b *testing.B) {
	limit := bucket(15, 30, 60)
	var decision Decision
	for name, quantity := range map[string]int64{"case=all": 5, "case=part": 10} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				_ = Take(start+20e9, start, &limit, quantity, &decision) // the limit is a good one
			}
		})
	}
}

func TestNothingAllocates(t *testing.T) {
	for _, call := range benchmarkCalls {
		for name, function := range map[string]decider{"Decide": Decide, "Take": Take, "Debit": Debit} {
			var decision Decision
			allocs := testing.AllocsPerRun(100, func() {
				_ = function(start+call.debtNanos, start, &call.limit, call.quantity, &decision) // some fail, which is to cost nothing either
			})
			if allocs != 0 {
				t.Errorf("%s, %s: %v allocations per call, want none", name, call.name, allocs)
			}
		}
	}
}
