//go:build linux

package faulttest

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

const (
	loadLimit     = 100_000 // calls per key: never reached, but for the kinds that cap it
	callInterval  = 25 * time.Millisecond
	slotsPerShard = 2
)

// A load is one client for each node, which calls all keys there and records the replies. It
// ignores MOVED, like a client with a stale map, and follows ASK.
type load struct {
	c    *cluster
	keys []string
	// lossless counts every answered call as confirmed, as it must be through planned changes.
	lossless atomic.Bool

	mu        sync.Mutex
	histories map[string]*history
}

// startLoad runs clients until the test ends. Each slot has two buckets, and a key of each of the
// other kinds. Those take turns, so that they last.
func (c *cluster) startLoad(others ...kind) *load {
	l := &load{c: c, histories: map[string]*history{}}
	for _, tag := range c.tags(slotsPerShard) {
		l.keys = append(l.keys, keyOf(tag+"a", bucket), keyOf(tag+"b", bucket))
	}
	turns := slices.Repeat([][]string{slices.Clip(l.keys)}, max(1, len(others)))
	for i, k := range others {
		for _, tag := range c.tags(slotsPerShard) {
			l.keys, turns[i] = append(l.keys, keyOf(tag, k)), append(turns[i], keyOf(tag, k))
		}
	}
	for _, key := range l.keys {
		l.histories[key] = &history{}
	}
	ctx := c.t.Context()
	for _, n := range c.nodes {
		go func() {
			cl := l.newClient()
			defer cl.close()
			for turn := 0; ctx.Err() == nil; time.Sleep(callInterval) {
				keys := turns[turn%len(turns)]
				turn++
				for i, o := range cl.call(n, false, keys...) {
					if target := c.network.redirection("ASK", o.reply); target != nil {
						cl.call(target, true, keys[i])
					}
				}
			}
		}()
	}
	c.t.Cleanup(l.report)
	l.verify()
	return l
}

// verify has a call on each key confirmed, following redirections from the first node. It ends the
// test if any key has violated the bound so far.
func (l *load) verify() {
	l.c.t.Helper()
	cl := l.newClient()
	defer cl.close()
	for _, key := range l.keys {
		eventually(l.c.t, "a confirmed call on "+key, func() error {
			o := cl.call(l.c.nodes[0], false, key)[0]
			for _, kind := range []string{"MOVED", "ASK"} {
				if target := l.c.network.redirection(kind, o.reply); target != nil {
					o = cl.call(target, kind == "ASK", key)[0]
				}
			}
			if !o.replicated {
				return fmt.Errorf("the last reply was %q", o.reply.Raw)
			}
			return nil
		})
	}
	if _, _, err := l.check(); err != nil {
		l.c.t.FailNow() // report says why
	}
}

func (l *load) check() (admitted, confirmed int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range l.keys {
		h := l.histories[key]
		if violation := h.check(); violation != nil {
			err = errors.Join(err, fmt.Errorf("key %s in slot %d: %w", key, slotOf(key), violation))
		}
		for _, a := range h.admissions {
			if admitted++; !a.confirmed.IsZero() {
				confirmed++
			}
		}
	}
	return admitted, confirmed, err
}

func (l *load) report() {
	admitted, confirmed, err := l.check()
	l.c.t.Logf("%d calls admitted, %d of them confirmed", admitted, confirmed)
	if err != nil {
		l.c.t.Error(err)
	}
}

// A client has its own connections, and belongs to one goroutine.
type client struct {
	*load
	conns map[*node]*respclient.Conn
}

func (l *load) newClient() *client { return &client{l, map[*node]*respclient.Conn{}} }

func (cl *client) close() {
	for _, conn := range cl.conns {
		conn.Close()
	}
}

// An outcome is what became of one call. It is zero if there was no reply.
type outcome struct {
	reply      respclient.Reply
	answered   time.Time
	replicated bool // it was decided, and all replicas have it
}

// call calls keys at a node, and records the outcomes.
func (cl *client) call(n *node, asking bool, keys ...string) []outcome {
	outcomes := make([]outcome, len(keys))
	if cl.conns[n] == nil {
		conn, err := n.dial()
		if err != nil {
			return outcomes
		}
		cl.conns[n] = conn
	}
	cl.mu.Lock()
	for _, key := range keys {
		cl.histories[key].unanswered++
	}
	cl.mu.Unlock()

	by, sent, lossless := process{n.name, n.starts.Load()}, time.Now(), cl.lossless.Load()
	if cl.exchange(cl.conns[n], asking, keys, outcomes) != nil {
		cl.conns[n].Close()
		delete(cl.conns, n)
	}
	ended, lossless := time.Now(), lossless && cl.lossless.Load()

	cl.mu.Lock()
	defer cl.mu.Unlock()
	for i, o := range outcomes {
		h := cl.histories[keys[i]]
		if !o.answered.IsZero() {
			h.unanswered--
		}
		if !isDecision(o.reply) {
			continue
		}
		if ordinal, admitted := ordinalOf(keys[i], loadLimit, o.reply); !admitted {
			h.refusedAt = max(h.refusedAt, ordinal)
		} else {
			a := admission{by: by, ordinal: ordinal, sent: sent, answered: o.answered}
			if o.replicated || lossless {
				a.confirmed = ended
			}
			h.admissions = append(h.admissions, a)
		}
	}
	return outcomes
}

// exchange sends the calls as one pipeline, and then WAIT if any needs it.
func (cl *client) exchange(conn *respclient.Conn, asking bool, keys []string, outcomes []outcome) error {
	conn.SetDeadline(time.Now().Add(timeout))
	if asking {
		if _, err := conn.Do("ASKING"); err != nil {
			return err
		}
	}
	var pipeline []byte
	for _, key := range keys {
		pipeline = respclient.Append(pipeline, strings.Fields(callOn(key, loadLimit))...)
	}
	if _, err := conn.Write(pipeline); err != nil {
		return err
	}
	admitted := false
	for i := range keys {
		reply, err := respclient.Read(conn.In)
		if err != nil {
			return err
		}
		outcomes[i] = outcome{reply, time.Now(), isDecision(reply) && cl.c.syncReplicas}
		admitted = admitted || isDecision(reply)
	}
	if !admitted || cl.c.syncReplicas {
		return nil
	}
	// The wait is short, so that a master without replicas is still called often.
	reply, err := conn.Do("WAIT", strconv.Itoa(cl.c.replicas), "25")
	if acks, ok := reply.Integer(); ok && int(acks) >= cl.c.replicas {
		for i := range outcomes {
			outcomes[i].replicated = isDecision(outcomes[i].reply)
		}
	}
	return err
}
