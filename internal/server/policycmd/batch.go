package policycmd

// This file lets the calls of a batch wait for memory together.

// Announce says that a prepared call will follow. The caller has its shards. For each, it calls
// the engine's Preload and then the Service's before it changes a key.
func (s *Service) Announce(c *Check) {
	w, r := &s.workers[c.shard], c.whole
	if r == nil {
		w.announce(c)
		return
	}
	for _, c := range r.checks {
		s.workers[c.shard].announce(c)
	}
	if r.verb != MCheck { // its key may be in either table
		w.shard.Engine().Announce(&r.ticket.records[0].key)
	}
}

func (w *worker) announce(c *Check) {
	if w.announced = append(w.announced, c); c.rule != nil {
		return
	}
	w.shard.Engine().AnnounceString(&c.key)
	for i := range c.parts {
		if p := c.parts[i].policy; p != w.prefetched {
			w.prefetched = p
			p.Prefetch()
		}
	}
}

// Preload chooses the limits of the calls that were announced on a shard, and preloads their counters.
func (s *Service) Preload(shard int) {
	w := &s.workers[shard]
	if len(w.announced) == 0 {
		return
	}
	e := w.shard.Engine()
	for _, c := range w.announced {
		if s.resolve(w, c) != nil { // the call itself finds the error again
			continue
		}
		for i := range c.requests {
			if e.Announce(&c.requests[i].Key); c.rule == nil {
				c.file.counters[shard][c.limits[i].Index][resultAllowed].Load() // an atomic add would wait for it alone
			}
		}
	}
	w.announced, w.prefetched = w.announced[:0], nil
	e.Preload()
}

// A Batch has the memory for the prepared calls of one batch.
type Batch struct {
	checks   pool[Check]
	requests pool[Request]
}

// A pool lends values, which keep their memory from one use to the next.
type pool[T any] struct {
	all  []*T
	used int
}

func (p *pool[T]) add() *T {
	if p.used == len(p.all) {
		p.all = append(p.all, new(T))
	}
	p.used++
	return p.all[p.used-1]
}

// What a Check and a Request may keep when their batch has ended.
const (
	keptKeyBytes = 1 << 10
	keptTriples  = 8
)

// Add returns a Check that is the caller's until Reset.
func (b *Batch) Add() *Check { return b.checks.add() }

// AddRequest is Add for a call of triples.
func (b *Batch) AddRequest() *Request { return b.requests.add() }

// RemoveLast takes back the Check that Add has just returned.
func (b *Batch) RemoveLast() { b.checks.used-- }

// IsEmpty reports whether nothing has been added since Reset.
func (b *Batch) IsEmpty() bool { return b.checks.used+b.requests.used == 0 }

// Reset makes the memory ready for other calls.
func (b *Batch) Reset() {
	for _, c := range b.checks.all[:b.checks.used] {
		c.reset()
	}
	for _, r := range b.requests.all[:b.requests.used] {
		r.reset()
	}
	b.checks.used, b.requests.used = 0, 0
}

// reset drops what points into a connection's input, which may be large.
func (c *Check) reset() {
	c.caller = nil
	for i := range c.parts {
		c.parts[i].policy, c.parts[i].plan = nil, nil
	}
	if cap(c.keyBytes)+cap(c.chosenFor) > keptKeyBytes {
		*c = Check{}
	}
}

func (r *Request) reset() {
	for _, c := range r.checks {
		if c.rule != nil {
			c.key.Bytes, c.rule = nil, nil
			clear(c.requests)
		}
		c.reset()
	}
	if len(r.checks) > keptTriples {
		*r = Request{}
	}
}
