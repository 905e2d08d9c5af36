//go:build linux

package faulttest

import (
	"errors"
	"fmt"
)

const quotaLimit = 100 // calls per key

// A quota counts what one key of each kind in each shard admits, on all nodes together.
type quota struct {
	c        *cluster
	admitted map[string]int
}

// useHalf uses half of each key's limit, and waits until the replicas know.
func (c *cluster) useHalf() *quota {
	q := &quota{c, map[string]int{}}
	for shard, tag := range c.tags(1) {
		var master *node
		for _, k := range append([]kind{bucket}, stringKinds...) {
			key := keyOf(tag, k)
			eventually(c.t, "calls on "+key, func() error {
				master = c.master(shard)
				return q.take(master, key, quotaLimit/2)
			})
		}
		eventually(c.t, "the replicas", func() error {
			return master.reports(fmt.Sprintf("WAIT %d 1000", c.replicas), fmt.Sprint(":", c.replicas))
		})
	}
	return q
}

// take calls a key at a node until the key has admitted that total, or is throttled.
func (q *quota) take(n *node, key string, total int) error {
	for q.admitted[key] < total {
		reply, err := n.try("%s", callOn(key, quotaLimit))
		if err != nil {
			return err
		}
		if _, admitted := ordinalOf(key, quotaLimit, reply); !admitted {
			return nil
		}
		q.admitted[key]++
	}
	return nil
}

// exhaust takes all that any running node admits. Each key must be served, and must have admitted
// exactly its limit by then.
func (q *quota) exhaust() {
	t := q.c.t
	t.Helper()
	for key := range q.admitted {
		eventually(t, "a node to serve "+key, func() (refusals error) {
			served := false
			for _, n := range q.c.running() {
				err := q.take(n, key, 10*quotaLimit)
				served, refusals = served || err == nil, errors.Join(refusals, err)
			}
			if served {
				return nil
			}
			return refusals
		})
		if q.admitted[key] != quotaLimit {
			t.Fatalf("key %s admitted %d calls, want %d", key, q.admitted[key], quotaLimit)
		}
	}
}
