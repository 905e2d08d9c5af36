package outbox

import (
	"context"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file keeps a decision from overtaking the usage that waits for the store. Otherwise a caller who has used
// up a limit during an outage could use it again until the next flush.

// HasWaiting reports whether SendFirst may have anything to send. It takes no lock.
func (o *Outbox) HasWaiting() bool { return o.hasWaiting.Load() }

// SendFirst returns once the debts that wait for a key are on their way, so that any command which is started next
// reaches the store after them. It tries the store first, as a flush does, with the admission of that command.
// If that fails, the debts stay, and the command must not be sent.
func (o *Outbox) SendFirst(ctx context.Context, key string, admission store.Admission, deadline time.Duration) error {
	for {
		probes := o.probesFor(key, admission)
		if len(probes) == 0 {
			return nil
		}
		ready, err := o.answered(ctx, probes, deadline)
		replies := o.send(&o.waiting, ready)
		if len(replies) > 0 {
			o.inBackground(func() { o.await(&o.waiting, replies) })
		}
		// A debt that another goroutine has taken may not be on its way yet.
		sentAll := len(replies) == len(ready) && len(probes) < FlushBatch
		if err != nil || sentAll {
			return err
		}
	}
}

func (o *Outbox) probesFor(key string, admission store.Admission) (probes []probe) {
	o.mu.Lock()
	defer o.mu.Unlock()
	debts := o.waiting.byKey[key]
	for _, d := range debts[:min(len(debts), FlushBatch)] {
		call := d.probe(o)
		call.Admission = admission
		probes = append(probes, probe{debt: d.id(), call: call})
	}
	return probes
}
