package relay

import (
	"context"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file finds the master.

const (
	// routeInterval is how often the route is checked, since nothing announces the end of a lease.
	routeInterval = 100 * time.Millisecond
	// probeTimeout is how long other nodes may take to say that they are the master.
	probeTimeout = time.Second
)

// A Map is what this node knows of its cluster.
type Map struct {
	View *cluster.View
	// IsMaster reports whether this node takes new clients itself.
	IsMaster bool
	// IsTrusted reports whether this node would have heard if the master had failed or changed.
	IsTrusted bool
	// HearsLeader reports whether this node is in touch with a majority.
	HearsLeader bool
}

type routeKind int

const (
	noMaster routeKind = iota
	thisNode
	otherNode
	severalMasters
)

// A target is where new clients go.
type target struct {
	kind routeKind
	node cluster.Node // for otherNode: its ID and address, and nothing else
}

func targetOf(n *cluster.Node) target {
	return target{otherNode, cluster.Node{ID: n.ID, Host: n.Host, Port: n.Port, TLSPort: n.TLSPort}}
}

// A route is a target for as long as that holds.
type route struct {
	target
	ctx context.Context // done when the route is replaced, or the relay stops
	end context.CancelFunc
}

// Wake makes the relay look at the map now. It does not wait.
func (r *Relay) Wake() {
	select {
	case r.woken <- struct{}{}:
	default:
	}
}

func (r *Relay) setRoute(to target) {
	ctx, end := context.WithCancel(r.serving)
	if old := r.route.Swap(&route{to, ctx, end}); old != nil {
		old.end()
	}
}

// renewRoute ends the connections that are being relayed.
func (r *Relay) renewRoute() { r.setRoute(r.route.Load().target) }

// watchRoute keeps the route current until the relay stops.
func (r *Relay) watchRoute() {
	for r.serving.Err() == nil {
		if to, known := r.findTarget(); known && to != r.route.Load().target {
			r.setRoute(to)
		}
		select {
		case <-time.After(routeInterval):
		case <-r.woken:
		case <-r.serving.Done():
		}
	}
}

func (r *Relay) findTarget() (to target, known bool) {
	m := r.options.Map()
	owner := m.View.Owner(0)
	switch {
	case m.IsMaster:
		return target{kind: thisNode}, true
	case m.View.Census.Owners > 1:
		return target{kind: severalMasters}, true
	case !m.IsTrusted && r.Len() == 0:
		return target{}, false
	case !m.IsTrusted:
		return r.probe(m.View)
	case m.View.Census.Served < slot.Count || owner == m.View.Self:
		return target{kind: noMaster}, true
	}
	return targetOf(owner), true
}

// probe asks all other nodes whether they are the master. It gives up if the map changes meanwhile.
func (r *Relay) probe(view *cluster.View) (to target, known bool) {
	ctx, cancel := context.WithTimeout(r.serving, probeTimeout)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	answers, asked := make(chan target, len(view.Nodes())), 0
	for _, n := range view.Nodes() {
		if view.Self != nil && n.ID == view.Self.ID {
			continue
		}
		asked++
		asking.Go(func() {
			answer := target{kind: noMaster}
			if link, err := r.openLink(ctx, &n, nil); err == nil {
				_ = link.Close()
				answer = targetOf(&n)
			}
			answers <- answer
		})
	}
	for range asked {
		select {
		case answer := <-answers:
			if answer.kind == otherNode {
				return answer, true
			}
		case <-r.woken:
			r.Wake()
			return target{}, false
		}
	}
	return target{kind: noMaster}, true
}
