package nodelist

import (
	"context"
	"errors"
	"fmt"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/slot"
)

var errHasKeys = errors.New("this node has keys, which joining would lose: empty its dir, " +
	"or make it the first of cluster-nodes in a new cluster")

// Join returns when the node is in a cluster and has a role, or when stop is closed. It runs once,
// after the node's data is loaded, so a node that an operator resets stays out until its next start.
func (l *List) Join(stop <-chan struct{}) {
	joined := l.repeat(stop, "join the cluster", func(ctx context.Context) error {
		err := l.join(ctx)
		if err != nil {
			l.obstacle.Store(new(err.Error()))
		}
		return err
	})
	if joined {
		l.obstacle.Store(nil)
	}
}

// Obstacle returns why the node should get no clients, or "" if it has its role in a cluster.
func (l *List) Obstacle() string {
	if reason := l.obstacle.Load(); reason != nil {
		return "no role in a cluster yet: " + *reason
	}
	if !isInCluster(l.Member.Map()) {
		return "in no cluster: it was reset, and joins again at its next start"
	}
	return ""
}

// join takes all the steps that can be taken now, and returns what the next one has to wait for.
func (l *List) join(ctx context.Context) error {
	if !isInCluster(l.Member.Map()) {
		if err := l.enter(ctx); err != nil {
			return err
		}
	}
	for {
		change, err := l.next(l.Member.Map())
		if change == nil {
			return err
		}
		if change.Action == cluster.Replicate && l.HasKeys() {
			return errHasKeys
		}
		if err := l.change(change); err != nil {
			return err
		}
	}
}

// enter joins the cluster of any other node. If there is none, the first node of the list founds it,
// but only once all others have answered that they are empty. A node that has lost its disk thus
// never founds a second cluster beside one that it cannot reach.
func (l *List) enter(ctx context.Context) error {
	keeps := l.HasKeys()
	if keeps && l.self > 0 {
		return errHasKeys
	}
	var obstacles []error
	for _, a := range l.askOthers(ctx) {
		switch a.state {
		case empty:
		case first:
			if l.self == 0 {
				obstacles = append(obstacles, fmt.Errorf("%s is the first of its cluster-nodes too: "+
					"give all nodes the same list", a.address))
			}
		case up, down, waiting:
			if keeps {
				return errHasKeys
			}
			if err := l.Member.Meet(a.ip, a.port); err != nil {
				return fmt.Errorf("meeting %s: %w", a.address, err)
			}
			l.Log.Notice("Joined the cluster of %s", a.address)
			return nil
		default:
			obstacles = append(obstacles, a.obstacle())
		}
	}
	switch {
	case len(obstacles) > 0:
		return obstacles[0]
	case l.self > 0:
		return fmt.Errorf("%s has not founded it yet", l.nodes[0])
	}
	slots := l.share()
	if keeps { // with only a share, the other keys would be lost
		slots = cluster.Range{Last: slot.Count - 1}
	}
	return l.change(&cluster.Change{Action: cluster.AddSlots, Slots: []cluster.Range{slots}})
}

// change changes the map on behalf of this node, and logs it. Calls go by the new map when it
// returns, so the node is not ready before it serves its slots.
func (l *List) change(c *cluster.Change) error {
	_, c.By = l.Member.Map()
	if err := l.Member.Change(c); err != nil {
		return err
	}
	l.ShowMap()
	switch c.Action {
	case cluster.AddSlots:
		l.Log.Notice("Took %d slots, as a master of cluster-nodes", len(cluster.SlotsOf(c.Slots)))
	case cluster.Forget:
		l.Log.Notice("Replaced the lost node %s, which had this node's address", c.Node)
	}
	return nil
}
