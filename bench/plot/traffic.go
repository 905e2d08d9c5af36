package main

import (
	"math/rand/v2"
	"time"
)

// length is how long the plot's traffic lasts.
const length = 5 * time.Minute

// A burst is a time of more calls than usual.
type burst struct {
	name      string
	from, to  time.Duration
	perMinute uint64
}

const usualPerMinute = 15

var bursts = []burst{
	{"burst across a minute's end", 46 * time.Second, 76 * time.Second, 330},
	{"spike", 140 * time.Second, 146 * time.Second, 420},
	{"lasting overload", 200 * time.Second, 284 * time.Second, 190},
}

// traffic returns the times of the calls, in order. It uses integers only, so that it is the same
// on every processor.
func traffic() (calls []time.Duration) {
	const tick = 50 * time.Millisecond
	random := rand.NewPCG(1, 1)
	for at := 8 * time.Second; at < length; at += tick {
		perMinute := uint64(usualPerMinute)
		for _, b := range bursts {
			if b.from <= at && at < b.to {
				perMinute = b.perMinute
			}
		}
		if random.Uint64()%uint64(time.Minute/tick) < perMinute {
			calls = append(calls, at)
		}
	}
	return calls
}
