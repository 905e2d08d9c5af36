package main

import (
	"fmt"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/keyspace"
)

// period is that of every limit.
const period = time.Minute

// origin is time 0 of the simulated clock. Windows of a minute begin there.
var origin = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// A decider decides one call at the engine's time. An admitted call starts after the wait.
type decider func(e *engine.Engine, key *engine.Key) (admitted bool, wait time.Duration, err error)

func throttle(limit gcra.Limit) decider {
	return func(e *engine.Engine, key *engine.Key) (bool, time.Duration, error) {
		var d gcra.Decision
		err := e.Throttle(key, &limit, 1, &d)
		return !d.Limited, 0, err
	}
}

func bucket(maxBurst, count int64) gcra.Limit {
	return gcra.Limit{MaxBurst: maxBurst, Count: count, Period: int64(period.Seconds()), Unit: gcra.Seconds}
}

func window(kind gcra.WindowKind, count int64) gcra.Limit {
	limit := bucket(0, count)
	limit.Window, limit.Kind = true, kind
	return limit
}

func schedule(limit gcra.Limit, maxWait time.Duration) decider {
	return func(e *engine.Engine, key *engine.Key) (bool, time.Duration, error) {
		var d gcra.Decision
		err := e.Schedule(key, &limit, 1, maxWait.Milliseconds(), &d)
		return !d.Limited, time.Duration(d.RetryNanos), err
	}
}

// permits gives each call a permit of its own, which ends when the call has taken its time.
func permits(limit int64, takes time.Duration) decider {
	holders := int64(0)
	return func(e *engine.Engine, key *engine.Key) (bool, time.Duration, error) {
		holders++
		grant, err := e.Acquire(key, limit, takes.Milliseconds(), strconv.AppendInt(nil, holders, 10))
		return !grant.Refused, 0, err
	}
}

// counter is a caller that sends INCR, and EXPIRE if the reply is 1. The engine has no such
// commands, so this does to its string what they do.
func counter(count int64) decider {
	return func(e *engine.Engine, key *engine.Key) (admitted bool, _ time.Duration, err error) {
		n, expiryMillis := int64(0), time.Unix(0, e.Now()).Add(period).UnixMilli()
		if v, live := e.Value(*key); live {
			n, err = strconv.ParseInt(string(v.Bytes), 10, 64)
			expiryMillis = v.ExpiryMillis
		}
		e.StoreString(*key, strconv.AppendInt(nil, n+1, 10), expiryMillis)
		return n < count, 0, err
	}
}

// admit offers the calls to one key of a new engine, and returns when the admitted ones start.
func admit(decide decider, calls []time.Duration) (starts []time.Duration, err error) {
	hasher, name := keyspace.NewHasher(), []byte("key")
	e := engine.New(hasher)
	for _, at := range calls {
		e.Advance(origin.Add(at).UnixNano())
		admitted, wait, err := decide(e, &engine.Key{Hash: hasher.Sum(name), Bytes: name})
		if err != nil {
			return nil, fmt.Errorf("call at %v: %w", at, err)
		}
		if admitted {
			starts = append(starts, at+wait)
		}
	}
	return starts, nil
}

// peak returns the most of the times, which are in order, that are less than span apart, and the
// first of those.
func peak(times []time.Duration, span time.Duration) (most int, from time.Duration) {
	first := 0
	for last, at := range times {
		for at-times[first] >= span {
			first++
		}
		if n := last - first + 1; n > most {
			most, from = n, times[first]
		}
	}
	return most, from
}
