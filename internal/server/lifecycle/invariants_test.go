package lifecycle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func has[A Action](actions []Action) bool {
	return slices.ContainsFunc(actions, func(a Action) bool { _, is := a.(A); return is })
}

// brokenInvariant returns which rule of the package comment a step breaks, if any.
func brokenInvariant(before, after State, actions []Action) string {
	pause := after.Role.Pause()
	switch {
	case after.Role.Follows() != (after.Master != Address{}):
		return "the master does not fit the role"
	case (pause == PauseWrites) != (after.Failover != Failover{}):
		return "the failover does not fit the role"
	case pause != PauseNone && (pause == PauseAll) != after.InCluster:
		return "the role is one of the other mode"
	case after.Master != before.Master && after.Role.Follows() && !has[BecomeReplica](actions),
		has[BecomeMaster](actions) != (before.Role.Follows() && !after.Role.Follows()):
		return "the link does not follow the role"
	case has[WakeClients](actions) != (before.Role.Pause() != PauseNone && pause == PauseNone):
		return "clients are not woken exactly at the end of a pause"
	case after.Phase < Committed && after.End != End{}:
		return "a shutdown that may fail has left a trace"
	case before.Phase >= Committed && (after.Phase < before.Phase || after.End.AtOnce != before.End.AtOnce):
		return "a committed shutdown has changed"
	case has[AnnounceEnd](actions) != (after.End.Requested != before.End.Requested),
		has[Drain](actions) != (before.Phase < Draining && after.Phase >= Draining):
		return "an action does not happen exactly once"
	case after.pending.takesOver && (after.Phase == Unsaved || after.Phase >= Committed && !before.pending.takesOver):
		return "a replica takes over although it counts on its master"
	}
	return ""
}

// What can happen to a server at any time.
const (
	anywhere = "Signal; Signal Safe; RequestShutdown HasFiles; RequestShutdown Save; RequestShutdown HasFiles Now; " +
		"ReplicaOf Master=b:2; ReplicaOfNoOne; PsyncFailover; BeginFailover Replicas=b:2@1; AbortFailover FailoverID=1"
	inCluster = "; MapChanged; MapChanged MasterID=b Master=b:2; MapChanged MasterID=c Master=c:3; PauseClients; BeginTakeover"
	rarely    = "RequestShutdown NoSave; RequestShutdown NoSave Now; RequestShutdown HasFiles Force; Stop; Abort"
)

// endsOf returns the events, one of which must follow an action or an event.
func endsOf(cause any) []Event {
	switch a := cause.(type) {
	case WatchReplicas:
		return []Event{CheckReplicas{a.FailoverID, 1, []Peer{parsePeer("b:2@1")}}}
	case BecomeReplica:
		return []Event{FailoverAccepted{a.FailoverID}, AbortFailover{FailoverID: a.FailoverID}}
	case PauseClients:
		return []Event{ClientsPaused{}, ResumeClients{}}
	case ClientsPaused:
		return []Event{ResumeClients{}}
	case BeginTakeover:
		return []Event{TakeoverEnded{}}
	case AwaitPeers:
		return []Event{PeersAwaited{}, PeersAwaited{MayStop: true}}
	case ScheduleShutdown:
		return []Event{RequestShutdown{HasFiles: true}}
	case Save:
		return []Event{SaveSucceeded(a), SaveFailed{Options: a.Options}, SaveFailed{Options: a.Options}}
	case SeekCopy:
		return []Event{CopySought{}, CopySought{ReplicaTookOver: a.HandOver}, CopySought{MasterHasKeys: true}}
	case AnnounceEnd:
		return []Event{Stop{}}
	case HandOver:
		return []Event{HandOverEnded{}}
	case Redirect:
		return []Event{RedirectEnded{}}
	case Drain:
		return []Event{LoopsEnded{}}
	}
	return nil
}

// TestAnyOrder overlaps requests at random. The invariants hold, and once all actions have ended, the
// server has either stopped or serves with nobody waiting.
func TestAnyOrder(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(5000) {
		random := rand.New(rand.NewPCG(seed, 0))
		state, requests := State{InCluster: seed%2 == 0}, anywhere
		if state.InCluster {
			requests += inCluster
		}
		var due, history []Event
		add := func(list string) {
			texts := strings.Split(list, "; ")
			due = append(due, parseEvent(texts[random.IntN(len(texts))]))
		}
		expectEnd := func(cause any) {
			if ends := endsOf(cause); ends != nil {
				due = append(due, ends[random.IntN(len(ends))])
			}
		}
		for range 10 {
			add(requests)
		}
		if seed%3 == 0 {
			add(rarely)
		}
		for len(due) > 0 && len(history) < 1000 {
			i := random.IntN(len(due))
			history = append(history, due[i])
			next, actions, err := state.Step(time.Second, due[i])
			if broken := brokenInvariant(state, next, actions); broken != "" {
				t.Fatalf("seed %d: %s after %#v", seed, broken, history)
			}
			if err == nil {
				expectEnd(due[i])
			}
			if err != ErrNotYet {
				due = slices.Delete(due, i, i+1)
			}
			for _, action := range actions {
				expectEnd(action)
			}
			state = next
			seen[fmt.Sprint(state.Role)], seen[fmt.Sprint(state.Phase)] = true, true
		}
		if len(due) > 0 || state.pending != (pending{}) || state.Role.Pause() != PauseNone || state.Phase != Serving && state.Phase != Stopped {
			t.Fatalf("seed %d: stuck in %+v after %#v", seed, state, history)
		}
	}
	if len(seen) != int(Replica)+1+int(Stopped)+1 {
		t.Errorf("only these states were reached: %v", seen)
	}
}
