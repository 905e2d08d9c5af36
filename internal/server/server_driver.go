package server

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/masterlink"
)

// This file connects the server to package lifecycle, which decides on its role and its shutdown.
// Nothing else changes either.

// A status is a state of package lifecycle with what belongs to it. It is never modified.
type status struct {
	lifecycle.State
	// link leads to the master, and is nil if there is none. Only a step over all shards replaces it.
	link     *masterlink.Link
	replaced chan struct{} // closed when there is a later status
}

// A statusCell holds the server's status.
type statusCell struct {
	mu      sync.Mutex // held to replace the status, but not during any action
	current atomic.Pointer[status]
}

func (c *statusCell) set(state lifecycle.State, link *masterlink.Link) {
	old := c.current.Swap(&status{State: state, link: link, replaced: make(chan struct{})})
	if old != nil {
		close(old.replaced)
	}
}

// status returns the current status. Any goroutine may call it.
func (s *Server) status() *status { return s.statusCell.current.Load() }

// A driver sends events, and performs the actions that follow on the calling goroutine.
type driver struct {
	server *Server
	ctx    context.Context // bounds the actions that wait for other nodes
	loop   *loop           // the caller, if the event is one that only a loop sends
}

// request sends an event, and returns its refusal.
func (s *Server) request(event lifecycle.Event) error {
	return driver{server: s, ctx: context.Background()}.send(event)
}

// notify sends an event whose refusal, if it can have one, concerns nobody.
func (s *Server) notify(event lifecycle.Event) { _ = s.request(event) }

// requestExclusively sends an event with all shards held. The loop's next command sees its effect.
func (l *loop) requestExclusively(event lifecycle.Event) (err error) {
	l.changeScripts(l.server.shards.All(), func() { err = l.server.request(event) }) // a promotion stores scripts
	l.lookAround()
	return err
}

// send returns the refusal of an event, or the error of a save that it has caused.
func (d driver) send(event lifecycle.Event) error {
	for {
		before, actions, refusal := d.advance(event)
		if refusal == lifecycle.ErrNotYet {
			<-before.replaced
			continue
		}
		for _, action := range actions {
			if err := d.perform(action); err != nil {
				return err
			}
		}
		return refusal
	}
}

// advance publishes the next status. The role and the link change together, so they always agree.
func (d driver) advance(event lifecycle.Event) (before *status, actions []lifecycle.Action, refusal error) {
	s := d.server
	s.statusCell.mu.Lock()
	defer s.statusCell.mu.Unlock()
	before = s.status()
	next, actions, refusal := before.Step(s.clock.Uptime(), event)
	link := before.link
	for _, action := range actions {
		switch a := action.(type) {
		case lifecycle.BecomeReplica:
			link = s.follower.NewLink(a.Master.Host, a.Master.Port, s.askedToTakeOver(a.FailoverID))
		case lifecycle.BecomeMaster:
			link = nil
		}
	}
	if link != before.link && before.link != nil {
		before.link.End()
	}
	if link != before.link || next != before.State {
		s.statusCell.set(next, link)
	}
	return before, actions, refusal
}

func (d driver) perform(action lifecycle.Action) error {
	s := d.server
	switch a := action.(type) {
	case lifecycle.Notice:
		s.log.Notice("%s", a)
	case lifecycle.Warning:
		s.log.Warning("%s", a)

	case lifecycle.BecomeReplica:
		s.becomeReplica()
	case lifecycle.BecomeMaster:
		s.becomeMaster()
	case lifecycle.WatchReplicas:
		s.keepers.Go(func() { s.watchReplicas(a.FailoverID) })
	case lifecycle.WakeClients:
		s.tell((*loop).lookAround)
		s.standalone.relay.Wake()

	case lifecycle.AwaitPeers:
		go func() {
			mayStop := s.listed.AwaitOthers(s.stopped, safeWaitLimit(s.config(), a.Signal))
			s.notify(lifecycle.PeersAwaited{Signal: a.Signal, MayStop: mayStop})
		}()
	case lifecycle.ScheduleShutdown:
		s.scheduleShutdown(a.Signal)
	case lifecycle.Save:
		return d.loop.saveBeforeEnd(a.Options)
	case lifecycle.SkipSave:
		s.store.Snapshots.SaveAtEnd(false)
	case lifecycle.SeekCopy:
		return d.send(s.seekCopy(d.ctx, a.HandOver))
	case lifecycle.AbandonFiles:
		s.store.Abandon()
	case lifecycle.CancelShutdown:
		s.cancelShutdown()
	case lifecycle.AnnounceEnd:
		close(s.endRequested)
	case lifecycle.HandOver:
		s.closeStandalone()
		s.handOverInCluster(d.ctx)
		return d.send(lifecycle.HandOverEnded{})
	case lifecycle.Redirect:
		s.closeStandalone()
		s.redirect(d.ctx, a.Await)
		return d.send(lifecycle.RedirectEnded{})
	case lifecycle.Drain:
		s.drain(a.Timeout)
	default:
		panic(fmt.Sprintf("server: unknown action %T", action))
	}
	return nil
}
