package keyindex

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestMultisetAgainstSlice(t *testing.T) {
	for _, distinct := range []uint64{3, 2000, 1 << 63} {
		random := rand.New(rand.NewPCG(1, distinct))
		var m Multiset
		var want []uint64
		for step := 0; step < 20_000 || len(want) > 0; step++ {
			x, adds := random.Uint64N(distinct), random.IntN(3) > 0 == (step < 10_000)
			if !adds && len(want) > 0 && step%8 > 0 {
				x = m.Draw(random.Uint64())
			}
			at, has := slices.BinarySearch(want, x)
			if next, found := m.Next(x); found != (at < len(want)) || found && next != want[at] {
				t.Fatalf("step %d: Next(%d) is %d, %t", step, x, next, found)
			}
			if adds {
				m.Add(x)
				want = slices.Insert(want, at, x)
			} else if m.Remove(x); has {
				want = slices.Delete(want, at, at+1)
			}
			if m.Len() != len(want) || step%100 == 0 && !slices.Equal(slices.Collect(m.From(0)), want) {
				t.Fatalf("step %d: the entries differ", step)
			}
			if m.Bytes() > 24*m.Len()+4096 {
				t.Fatalf("step %d: %d entries take %d bytes", step, m.Len(), m.Bytes())
			}
		}
	}
}

func TestFindLarge(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var m Multiset
	sizes := map[uint64]int{}
	for i := range 20 {
		caller := random.Uint64()
		sizes[caller] = []int{0, 1, 300, 2200}[i%4]
		for range sizes[caller] {
			m.Add(Entry(caller, random.Uint64()))
		}
	}
	large := FindLarge([]*Multiset{{}, &m})
	for caller, size := range sizes {
		if large.Has(caller) != (size > 2000) {
			t.Errorf("a caller with %d entries is large: %t", size, large.Has(caller))
		}
	}
}
