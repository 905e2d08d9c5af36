package nodelist

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"syscall"
	"time"
)

// maxTimeDown is how long a node that is down itself goes on waiting. That covers an election or a
// failover. If it takes longer, the restart may be the cure.
const maxTimeDown = 30 * time.Second

// handOverEvery is how often a master that waits tries to hand over. Each attempt makes calls wait.
const handOverEvery = 30 * time.Second

// NoLimit makes AwaitOthers wait for as long as the cluster needs the node.
const NoLimit time.Duration = math.MaxInt64

// A departure is one node's wait for its shutdown.
type departure struct {
	*List
	lastStates  map[int]state // that the other nodes have told, by index
	hasReplica  bool          // this node is a master, and one of its replicas is up
	handOverDue time.Time
}

// AwaitOthers waits until the cluster has a majority and a copy of the keys without this node, or until
// limit has passed. A master that has to wait hands over first, since it may be killed meanwhile.
// AwaitOthers reports false if stop is closed first, or if an earlier call's shutdown is still under way.
//
// Kubernetes restarts the pods of a StatefulSet one by one, but unless it also starts them one by
// one, which a cluster cannot after a full stop, it does not mind that another pod is down.
func (l *List) AwaitOthers(stop <-chan struct{}, limit time.Duration) bool {
	if s := l.state(); s != up && s != down || l.obstacle.Load() != nil {
		return true // it serves nobody
	}
	if !l.shutdown.CompareAndSwap(nil, new(waiting)) {
		return false
	}
	begun := time.Now()
	lastUp, d := begun, &departure{List: l, lastStates: map[int]state{}}
	return l.repeat(stop, "shut down", func(ctx context.Context) error {
		if time.Since(begun) >= limit {
			l.Log.Warning("Shutting down after a wait of %v, although the cluster still needs this node. Calls may fail until a node is back.", limit)
			l.shutdown.Store(new(leaving))
			return nil
		}
		if l.state() == up {
			lastUp = time.Now()
		} else if time.Since(lastUp) >= maxTimeDown {
			l.shutdown.Store(new(leaving))
			return nil
		}
		if err := d.askToLeave(ctx); err != nil {
			d.handOver(ctx)
			return fmt.Errorf("%w. To stop it now, send it SHUTDOWN", err)
		}
		// Another node may have begun to leave since it answered. Each says so before it asks again, so
		// at least one of the two learns of the other.
		l.shutdown.Store(new(leaving))
		err := d.askToLeave(ctx)
		if err != nil {
			l.shutdown.Store(new(waiting))
		}
		return err
	})
}

// Stay tells the others that the node goes on serving, because its shutdown has failed.
func (l *List) Stay() {
	if s := l.shutdown.Load(); s != nil && *s == leaving {
		l.shutdown.CompareAndSwap(s, nil)
	}
}

// askToLeave asks all other nodes once, and returns what this one has to wait for.
func (d *departure) askToLeave(ctx context.Context) error {
	current, self := d.Member.Map()
	answers := d.askMembers(ctx, current, self)
	if ctx.Err() != nil {
		return ctx.Err() // their silence says nothing
	}
	current, self = d.Member.Map() // a node may have failed meanwhile
	voters := d.Member.Voters()
	var others []answer
	d.hasReplica = false
	for _, a := range answers {
		n := current.Node(a.node.ID)
		if n == nil {
			continue // it was removed meanwhile
		}
		if a.state != silent {
			d.lastStates[a.index] = a.state
		}
		last := d.lastStates[a.index]
		a.votes, a.hasCopy = slices.Contains(voters, n.ID), current.SameShard(self, n.ID)
		a.isGone = n.Failed || last == waiting || last == leaving || errors.Is(a.err, syscall.ECONNREFUSED)
		d.hasReplica = d.hasReplica || n.Master == self && a.state == up
		others = append(others, a)
	}
	c := d.Config()
	votes := max(len(voters), 3)/2 + 1 // a new cluster's only voter is about to become one of three
	return mayLeave(d.self, others, needs{votes: votes, copies: 1 + max(c.SyncReplicas, c.MinReplicasToWrite)})
}

func (d *departure) handOver(ctx context.Context) {
	if d.hasReplica && time.Now().After(d.handOverDue) {
		d.handOverDue = time.Now().Add(handOverEvery)
		d.HandOver(ctx)
	}
}
