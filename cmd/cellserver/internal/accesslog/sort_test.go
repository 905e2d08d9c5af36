package accesslog

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSortCalls(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, disorder := range []int{1, 4, 1000} {
		calls := make([]Call, 2000)
		for i := range calls {
			calls[i] = Call{Nanos: int64(i/10 + random.IntN(disorder)), Caller: i}
		}
		want := slices.SortedStableFunc(slices.Values(calls), byTime)
		if sortCalls(calls); !slices.Equal(calls, want) {
			t.Error("disorder", disorder)
		}
	}
}
