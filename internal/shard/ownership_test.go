package shard

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func yield(int) { runtime.Gosched() }

// never fails the test if anything has to wait.
func never(t *testing.T) Wait {
	return func(int) {
		t.Helper()
		t.Fatal("it has to wait")
	}
}

// A guarded shard notices when two goroutines use it at once; so does the race detector, by uses.
type guarded struct {
	inUse atomic.Bool
	uses  int
}

func (g *guarded) use(t *testing.T) {
	if g.inUse.Swap(true) {
		t.Error("a shard has two users")
	}
	g.uses++
	if g.uses%64 == 0 {
		runtime.Gosched()
	}
	g.inUse.Store(false)
}

// TestOneUserAndNobodyStarves has owners that use their own shards, borrow those of others and take several, and a goroutine that owns
// none and takes all, without a pause, until each of them has had its share of batches and of steps. Whoever has had its share
// continues until the others have had theirs.
func TestOneUserAndNobodyStarves(t *testing.T) {
	const owners, share, patience = 4, 2000, time.Minute
	set := New(owners)
	var shards [owners]guarded
	var served atomic.Int64
	var gaveUp atomic.Bool
	defer time.AfterFunc(patience, func() { gaveUp.Store(true) }).Stop()
	var running sync.WaitGroup
	for i := range owners {
		random, own := rand.New(rand.NewPCG(uint64(i), 1)), set.At(i)
		running.Go(func() {
			defer own.Release()
			for batches := 0; served.Load() <= owners && !gaveUp.Load(); batches++ {
				if batches == share {
					served.Add(1)
				}
				own.StepAside(yield)
				shards[i].use(t)
				if other := random.IntN(owners); set.At(other).Borrow() {
					shards[other].use(t)
					set.At(other).GiveBack()
				}
				several := random.Perm(owners)[:random.IntN(owners+1)]
				set.Exclusively(own, several, yield, func() {
					for _, each := range several {
						shards[each].use(t)
					}
				})
				own.Release()
				own.Acquire(yield)
			}
		})
	}
	running.Go(func() {
		for steps := 0; served.Load() <= owners && !gaveUp.Load(); steps++ {
			if steps == share {
				served.Add(1)
			}
			set.ExclusivelyAll(yield, func() {
				for i := range shards {
					shards[i].use(t)
				}
			})
		}
	})
	running.Wait()
	if gaveUp.Load() {
		t.Errorf("%d of %d goroutines have had their share after %v", served.Load(), owners+1, patience)
	}
}

// TestWhoComesFirst: the owner comes before a taker that wants the shard again, and the taker before borrowers.
func TestWhoComesFirst(t *testing.T) {
	s := New(2).At(0)
	if s.Borrow() || s.take() {
		t.Error("a shard is lent while its owner uses it")
	}
	s.Release()
	s.wanted.Store(true)
	if s.Borrow() {
		t.Error("a borrower comes before the taker")
	}
	if !s.take() {
		t.Fatal("a free shard is not lent")
	}
	s.Acquire(func(spins int) {
		if spins == 0 {
			s.GiveBack()
			if s.take() || s.Borrow() {
				t.Error("another comes before the owner, which has waited")
			}
		}
	})
	if !s.IsRunning() || s.missed.Load() {
		t.Error("the owner does not have its shard back")
	}
	s.StepAside(func(int) {
		if s.take() {
			s.GiveBack()
			s.wanted.Store(false)
		}
	})
	if !s.IsRunning() || s.wanted.Load() {
		t.Error("the taker did not come between two batches")
	}
	s.StepAside(never(t))
}

// TestLine: takers are served in the order in which they came, and one that waits long looks often once it may be next.
func TestLine(t *testing.T) {
	var l line
	l.enter(never(t))
	var order, spins []int
	second := func(int) {
		spins = append(spins, 0)
		if len(spins) == 1 { // a third comes
			l.joined.Add(1)
		}
		if len(spins) == 3 {
			l.leave()
		}
	}
	l.enter(second)
	if len(spins) != 3 || l.served.Load() != 1 {
		t.Errorf("the second waits %d times, when %d are served", len(spins), l.served.Load())
	}
	spins = nil
	l.enter(func(n int) { // the fourth
		spins = append(spins, n)
		if len(spins)%3 == 0 {
			order = append(order, int(l.served.Load()))
			l.leave()
		}
	})
	if !slices.Equal(spins, []int{0, 1, 2, 0, 1, 2}) || !slices.Equal(order, []int{1, 2}) {
		t.Errorf("the fourth waits %v, and comes after %v", spins, order)
	}
}

// TestOwnShardIsAtHand: a step on its own shard alone costs an owner no waiting, even while there is a taker.
func TestOwnShardIsAtHand(t *testing.T) {
	set := New(2)
	set.takers.enter(never(t))
	for _, shards := range [][]int{nil, {1}} {
		ran := false
		set.Exclusively(set.At(1), shards, never(t), func() { ran = set.At(1).IsRunning() })
		if !ran {
			t.Errorf("no step on %v", shards)
		}
	}
}
