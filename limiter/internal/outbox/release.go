package outbox

import (
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// A release frees a holder's place in a limit on calls in flight. It has no tokens to lose, and can
// be repeated at any time, so it is its own probe.
type release struct {
	key, holder string
	expires     time.Duration // when the place is free anyway
}

// Release frees a place that lasts for at most ttl. It returns after the first attempt, and keeps the
// release if that fails.
func (o *Outbox) Release(key, holder string, ttl time.Duration) {
	r := &release{key: key, holder: holder}
	if _, err := o.answered(o.config.Lifetime, []probe{{call: r.probe(o)}}, o.now()+o.config.Timeout); err != nil {
		r.expires = o.now() + ttl
		o.keep(r, nil)
	}
}

func (r *release) id() id { return id{key: r.key, name: r.holder} }

func (r *release) keys() []string { return nil }

func (r *release) prune(o *Outbox) (func(), bool) { return nil, o.now() < r.expires }

// probe ignores the breaker: a store that is too slow for decisions still frees places.
func (r *release) probe(o *Outbox) *store.Call {
	call := o.config.Client.NewCall("CL.RELEASE", r.key, r.holder)
	call.Admission = store.Always
	return call
}

func (r *release) forget(func(*Charge) bool) bool { return true }

func (r *release) send(*Outbox, error) func(time.Duration) error {
	return func(time.Duration) error { return nil }
}

func (r *release) drop(*Outbox, error) {}
