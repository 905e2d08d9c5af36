package nodelist

import (
	"context"
	"slices"
	"time"
)

// maxTimeDown is how long a node that is down itself goes on waiting. That covers an election or a
// failover. If it takes longer, the restart may be the cure.
const maxTimeDown = 30 * time.Second

// AwaitOthers waits until the cluster can do without this node, because all others are up. It
// reports false if stop is closed first, or if an earlier call's shutdown is still under way.
//
// Kubernetes restarts the pods of a StatefulSet one by one, but unless it also starts them one by
// one, which a cluster cannot after a full stop, it does not mind that another pod is down.
func (l *List) AwaitOthers(stop <-chan struct{}) bool {
	if s := l.state(); s != up && s != down || l.obstacle.Load() != nil {
		return true // it serves nobody
	}
	if !l.shutdown.CompareAndSwap(nil, new(waiting)) {
		return false
	}
	lastUp := time.Now()
	return l.repeat(stop, "shut down until all other nodes are up", func(ctx context.Context) error {
		if l.state() == up {
			lastUp = time.Now()
		} else if time.Since(lastUp) >= maxTimeDown {
			l.shutdown.Store(new(leaving))
			return nil
		}
		if err := l.askToLeave(ctx); err != nil {
			return err
		}
		// Another node may have begun to leave since it answered. Each says so before it asks again, so
		// at least one of the two learns of the other.
		l.shutdown.Store(new(leaving))
		err := l.askToLeave(ctx)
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
func (l *List) askToLeave(ctx context.Context) error {
	// The list still has the nodes that were removed since this one has started.
	current, self := l.Member.Map()
	removed := func(a answer) bool { return len(nodesAt(current, self, a.address)) == 0 }
	answers := l.askOthers(ctx)
	if ctx.Err() != nil {
		return ctx.Err() // their silence says nothing
	}
	return mayLeave(l.self, slices.DeleteFunc(answers, removed))
}

// mayLeave returns what the node with an index has to wait for. Of several nodes that wait, the
// first of the list goes first. If no other node means to stay up, the whole cluster is being
// stopped, and nothing is gained by waiting.
func mayLeave(self int, others []answer) (obstacle error) {
	anyStays := false
	for _, a := range others {
		switch {
		case a.state == up, a.state == unlisted:
			anyStays = true
		case a.state == waiting && a.index > self:
		default:
			anyStays = anyStays || a.state == down || a.state == loading
			if obstacle == nil {
				obstacle = a.obstacle()
			}
		}
	}
	if !anyStays {
		return nil
	}
	return obstacle
}
