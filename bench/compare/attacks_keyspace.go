package main

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/respclient"
)

// This file has the attacks by which very many keys come or go at once.

const (
	// keyspaceBar is the limit on a bystander's p99.9 meanwhile.
	keyspaceBar = 3 * time.Millisecond
	// keysAtOnce is how many commands on new keys are in flight on a connection.
	keysAtOnce = 1000
	// expireAfter is how long a server has to store the keys that are to expire at once. If that is too short, it gets them again
	// and has twice as long.
	expireAfter = 20 * time.Second
)

// dayLimit is a limit whose keys outlive the measurement.
var dayLimit = limit{maxBurst: 15, count: 1, periodSeconds: 24 * 3600, quantity: 1}

// callNewKeys makes calls on keys that are all new to the server, as fast as it answers.
func callNewKeys() func(context.Context, *attacker) error {
	var made atomic.Int64
	return func(_ context.Context, a *attacker) error {
		first := made.Add(keysAtOnce) - keysAtOnce
		var calls []byte
		words := make([]string, len(a.call))
		for i := range keysAtOnce {
			for j, word := range a.call {
				if words[j] = word; word == callKey {
					words[j] = fmt.Sprintf("new:%012d", first+int64(i))
				}
			}
			calls = respclient.Append(calls, words...)
		}
		return a.send(calls, keysAtOnce)
	}
}

// idleOn does nothing until the attack is over.
func idleOn(ctx context.Context, _ *attacker) error {
	<-ctx.Done()
	return errSessionEnds
}

// fillToExpire stores keys that expire at the same instant, and returns shortly before that.
func fillToExpire(keys int) func(context.Context, int) error {
	return func(ctx context.Context, port int) error {
		c, err := dial(ctx, port)
		if err != nil {
			return err
		}
		defer c.Close()
		for after := expireAfter; ; after *= 2 {
			instant := time.Now().Add(after).Truncate(time.Millisecond)
			if err := (&attacker{conn: c}).setNewKeys(keys, instant); err != nil {
				return err
			}
			if left := time.Until(instant) - 2*beforeCalls; left > 0 {
				return sleep(ctx, left)
			}
		}
	}
}

// setNewKeys stores keys with the same TAT. It gives up when that has passed.
func (a *attacker) setNewKeys(keys int, tat time.Time) error {
	value, expiry := strconv.FormatInt(tat.UnixNano(), 10), strconv.FormatInt(tat.UnixMilli(), 10)
	for first := 0; first < keys && time.Now().Before(tat); first += keysAtOnce {
		var commands []byte
		for i := range keysAtOnce {
			commands = respclient.Append(commands, "SET", fmt.Sprintf("new:%012d", first+i), value, "PXAT", expiry)
		}
		if err := a.send(commands, keysAtOnce); err != nil {
			return err
		}
	}
	return nil
}

// flushOnce empties the server while calls are measured, once.
func flushOnce(ctx context.Context, a *attacker) error {
	if err := sleep(ctx, 2*beforeCalls); err != nil {
		return err
	}
	if err := a.send(respclient.Append(nil, "FLUSHALL"), 1); err != nil {
		return err
	}
	return idleOn(ctx, a)
}

// limitMemory allows a server no more memory than it uses, and has it evict keys.
func limitMemory(ctx context.Context, port int) error {
	c, err := dial(ctx, port)
	if err != nil {
		return err
	}
	defer c.Close()
	info, err := c.do("INFO", "memory")
	if err != nil {
		return err
	}
	_, err = c.do("CONFIG", "SET", "maxmemory", infoField(info, "used_memory"), "maxmemory-policy", "volatile-ttl")
	return err
}

// saveAgain asks for a snapshot, which is refused while one is being written.
func saveAgain(ctx context.Context, a *attacker) error {
	if err := a.send(respclient.Append(nil, "BGSAVE"), 1); err != nil {
		return err
	}
	return sleep(ctx, 10*time.Millisecond)
}
