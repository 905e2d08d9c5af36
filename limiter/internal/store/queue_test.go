package store

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestDefaultBoundAppliesOnlyToAFailingMaster(t *testing.T) {
	for name, test := range map[string]struct {
		maxPending  int
		silence     time.Duration
		breakerOpen bool
		full        bool
	}{
		"busy":    {0, stalledAfter - 1, false, false},
		"stalled": {0, stalledAfter, false, true},
		"failing": {0, 0, true, true},
		"set":     {defaultMaxPending, 0, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, n := queuedCall(t)
			n.client.options.MaxPending, n.breaker = test.maxPending, new(breaker)
			n.breaker.open.Store(test.breakerOpen)
			<-n.wake
			n.collect(new(batch))
			time.Sleep(test.silence)
			n.pending = defaultMaxPending - 1
			if err := n.enqueue(n.client.NewCall()); err != nil {
				t.Errorf("%s: the last call within the bound got %v", name, err)
			}
			if err := n.enqueue(n.client.NewCall()); errors.Is(err, errQueueFull) != test.full {
				t.Errorf("%s: the call past the bound got %v", name, err)
			}
		})
	}
}
