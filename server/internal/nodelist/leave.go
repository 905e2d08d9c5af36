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
// reports false if stop is closed first, or if another call is waiting already.
//
// Kubernetes restarts the pods of a StatefulSet one by one, but unless it also starts them one by
// one, which a cluster cannot after a full stop, it does not mind that another pod is down.
func (l *List) AwaitOthers(stop <-chan struct{}) bool {
	if s := l.state(); s != up && s != down || l.obstacle.Load() != nil {
		return true // it serves nobody
	}
	if asked := l.shutdown.Swap(new(waiting)); asked != nil && *asked == waiting {
		return false
	}
	defer l.shutdown.Store(new(leaving))
	lastUp := time.Now()
	return l.repeat(stop, "shut down until all other nodes are up", func(ctx context.Context) error {
		if l.state() == up {
			lastUp = time.Now()
		} else if time.Since(lastUp) >= maxTimeDown {
			return nil
		}
		// The list still has the nodes that were removed since this one has started.
		current, self := l.Member.Map()
		removed := func(a answer) bool { return len(nodesAt(current, self, a.address)) == 0 }
		return mayLeave(l.self, slices.DeleteFunc(l.askOthers(ctx), removed))
	})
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
