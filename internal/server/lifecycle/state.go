package lifecycle

import (
	"fmt"
	"slices"
	"time"
)

// A State is a server's role and how far its shutdown is. The zero value is a standalone master that
// serves. Only Step changes a state.
type State struct {
	InCluster bool

	Role     Role
	Master   Address
	Failover Failover
	// DeposedAt is the index of the last map that demoted the node while it was still deciding. What it
	// had decided by an earlier map must not be answered.
	DeposedAt uint64

	masterID   string        // in the cluster's map
	syncedAt   time.Duration // when the node last had its shard's keys before it followed Master; 0: never
	promotedAt time.Duration // when it last took over; 0: never
	failovers  int           // how many have begun

	Phase Phase
	End   End

	pending pending
}

// An Event is something that has happened to a server, or that it is asked to do.
type Event interface {
	apply(t *transition) error
}

// An Action is something that the server must do.
type Action interface{ isAction() }

// A Refusal is the error reply to a request that the state does not allow.
type Refusal string

// Error returns the reply.
func (r Refusal) Error() string { return string(r) }

// ErrNotYet means that the event must be sent again once the state has changed.
const ErrNotYet = Refusal("lifecycle: the event has to wait")

// Step returns what follows from an event. now is the server's uptime. After an error the state is
// unchanged, and the only actions are lines for the server log.
func (s State) Step(now time.Duration, event Event) (State, []Action, error) {
	t := transition{State: s, now: now}
	if err := event.apply(&t); err != nil {
		return s, t.actions, err
	}
	if s.Role.Pause() != PauseNone && t.Role.Pause() == PauseNone {
		t.actions = slices.Insert(t.actions, 0, Action(WakeClients{})) // before Drain, which dismisses whoever waits
	}
	return t.State, t.actions, nil
}

// A transition is the next state while an event builds it.
type transition struct {
	State
	now     time.Duration
	actions []Action
}

func (t *transition) do(action Action) { t.actions = append(t.actions, action) }

func (t *transition) notice(format string, args ...any) { t.do(Notice(fmt.Sprintf(format, args...))) }

func (t *transition) warn(format string, args ...any) { t.do(Warning(fmt.Sprintf(format, args...))) }
