package persistence

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestDigitsOfTAT(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	tats := []int64{firstUsualTAT - 1, firstUsualTAT, 2*firstUsualTAT - 1, math.MaxInt64}
	for four := range int64(10_000) { // each group of four digits, in each place
		tats = append(tats, firstUsualTAT+four*1_0001_0001_0001, firstUsualTAT+random.Int64N(math.MaxInt64-firstUsualTAT))
	}
	for _, tat := range tats {
		want := appendString(nil, strconv.AppendInt(nil, tat, 10))
		if got := appendTAT(nil, tat); string(got) != string(want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}
