package relay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file finds out whether a client would get to the master, by connecting as it would for one. Only
// a new connection shows that the password and the certificates still work.

// checksPerTimeout is how often it does so in one cluster-node-timeout.
const checksPerTimeout = 3

// A failure is a run of checks that have not reached one master.
type failure struct {
	master target
	since  time.Time // when the first began
	cause  error     // of the last
}

// Obstacle returns why a load balancer should send this node no clients, or nil. During a failover
// there is none, since clients wait for the new master here as well as anywhere.
func (r *Relay) Obstacle() error {
	f := r.failure.Load()
	if f == nil {
		return nil
	}
	if owner := r.options.Map().View.Owner(0); owner == nil || targetOf(owner) != f.master {
		return nil
	}
	lasted, timeout := time.Since(f.since), r.nodeTimeout()
	_, isRefused := errors.AsType[*refusal](f.cause)
	// A master that hangs goes on renewing its lease for one timeout. One that does so later is healthy.
	if isRefused && lasted > timeout || r.options.HasRenewedWithin(f.master.node.ID, lasted-timeout*6/5) || lasted > r.waitTimeout() {
		return f.cause
	}
	return nil
}

// watchHealth keeps Obstacle current, and logs its changes, until the relay stops.
func (r *Relay) watchHealth() {
	var before error
	for {
		next := time.After(max(routeInterval, r.nodeTimeout()/checksPerTimeout))
		r.checkMaster()
		obstacle := r.Obstacle()
		switch {
		case r.serving.Err() != nil:
			return
		case before == nil && obstacle != nil:
			r.options.Warn("standalone-port cannot take clients to the master, so this node is not ready: %v", obstacle)
			if errors.Is(obstacle, errNoAnswer) {
				r.renewRoute() // clients without a timeout would wait here for as long as that lasts
			}
		case before != nil && obstacle == nil:
			r.options.Warn("standalone-port takes clients again")
		}
		before = obstacle
		select {
		case <-next:
		case <-r.serving.Done():
			return
		}
	}
}

// checkMaster connects to the master of the map once. A cluster that is still being formed, or has
// several masters, has none to check.
func (r *Relay) checkMaster() {
	view := r.options.Map().View
	if view.Census.Owners != 1 || view.Census.Assigned < slot.Count || view.Owner(0) == view.Self {
		r.failure.Store(nil)
		return
	}
	f := &failure{master: targetOf(view.Owner(0)), since: time.Now()}
	f.cause = r.tryMaster(&f.master.node)
	if last := r.failure.Load(); f.cause == nil {
		f = nil
	} else if last != nil && last.master == f.master {
		f.since = last.since
	}
	r.failure.Store(f)
}

func (r *Relay) tryMaster(master *cluster.Node) error {
	ctx, cancel := context.WithTimeout(r.serving, r.nodeTimeout())
	defer cancel()
	link, err := r.openLink(ctx, master, nil)
	if err == nil {
		_ = link.Close() // the answer has come
		return nil
	}
	// A master that is full answers, and no other node would do better.
	if answer, _ := errors.AsType[peer.AnsweredError](err); answer == maxClientsReply {
		return nil
	}
	if ctx.Err() != nil {
		err = fmt.Errorf("%w at %s", errNoAnswer, master.Host)
	}
	return explain(master, err)
}
