package spinlock

import (
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestOneHolderAndNoLostWakeUp(t *testing.T) {
	var l Lock
	var all sync.WaitGroup
	count := 0
	for range 8 {
		all.Go(func() {
			for i := range 2000 {
				l.Lock()
				before := count
				if i%50 == 0 {
					runtime.Gosched() // so that others sleep
				}
				count = before + 1
				l.Unlock()
			}
		})
	}
	if all.Wait(); count != 8*2000 || !l.TryLock() || l.TryLock() {
		t.Errorf("counted %d, and the lock is %+v", count, &l)
	}
}

func TestSleepersAreServedInOrderAndNotOvertakenForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Lock
		var order []int
		var all sync.WaitGroup
		l.Lock()
		for i := range 4 {
			all.Go(func() {
				l.Lock()
				defer l.Unlock()
				order = append(order, i)
				time.Sleep(time.Second)
			})
			time.Sleep(maxOvertaking)
		}
		l.wakeFirst() // as if a newcomer had been quicker
		synctest.Wait()
		l.Unlock()
		if l.TryLock() {
			t.Error("a newcomer has overtaken a sleeper that was overdue")
			l.Unlock()
		}
		if all.Wait(); !slices.Equal(order, []int{0, 1, 2, 3}) {
			t.Errorf("the order is %v", order)
		}
	})
}
