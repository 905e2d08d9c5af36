package xds

import (
	"math/rand/v2"
	"time"
)

// A backoff gives waits that double from least to most.
type backoff struct {
	least, most time.Duration
	jitter      bool // shortens each wait by up to half, so that instances do not return together

	last time.Duration // before jitter
}

func (b *backoff) next() time.Duration {
	b.last = min(max(2*b.last, b.least), b.most)
	if b.jitter {
		return b.last - rand.N(b.last/2+1)
	}
	return b.last
}

func (b *backoff) reset() { b.last = 0 }
