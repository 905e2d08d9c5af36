package gcra

import (
	"math"
	"math/rand/v2"
	"testing"
)

// The quotients that a float could round up are those just below an integer.
func TestDivide(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200_000 {
		divisor := 1 + random.Uint64()>>(1+random.IntN(63))
		for _, near := range []uint64{random.Uint64() >> random.IntN(64), 1<<52 - 1, 1 << 53, 1 << 54, math.MaxUint64} {
			whole := near / divisor * divisor
			for _, dividend := range []uint64{near, whole - 1, whole, whole + 1} {
				if got := divide(dividend, divisor); got != dividend/divisor {
					t.Fatalf("%d / %d = %d, want %d", dividend, divisor, got, dividend/divisor)
				}
			}
		}
	}
}
