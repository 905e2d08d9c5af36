package lifecycle

// This file has a shutdown that can no longer fail.

// End says how a server ends. It is zero before the phase Committed.
type End struct {
	Requested bool // by a signal or SHUTDOWN, and not only by the program
	AtOnce    bool // it waits neither for replicas nor for clients
	Saved     bool // the AOF was found complete, so no call that it lacks may be answered

	wasMaster bool // so idle clients may still send their calls here
}

// Stop is the program's call of Shutdown. Its actions wait for other nodes, so no loop sends it.
type Stop struct{}

func (Stop) apply(t *transition) error {
	switch {
	case t.Phase > Committed:
	case !t.InCluster || t.End.AtOnce:
		t.drain()
	case t.Role.Follows():
		t.redirect()
	default:
		t.Phase, t.End.wasMaster = HandingOver, true
		t.do(HandOver{})
	}
	return nil
}

// HandOverEnded ends HandOver, whether or not a replica has taken over.
type HandOverEnded struct{}

func (HandOverEnded) apply(t *transition) error {
	if t.Phase == HandingOver {
		t.redirect()
	}
	return nil
}

// redirect waits for fewer clients if a program stops the server by itself, as tests do.
func (t *transition) redirect() {
	t.Phase = Redirecting
	switch {
	case t.End.wasMaster && t.End.Requested:
		t.do(Redirect{IdleClients})
	case t.End.wasMaster || t.End.Requested:
		t.do(Redirect{ActiveClients})
	default:
		t.do(Redirect{NoClients})
	}
}

// RedirectEnded ends Redirect.
type RedirectEnded struct{}

func (RedirectEnded) apply(t *transition) error {
	t.drain()
	return nil
}

// Abort ends the server without regard to other nodes: it could not start, or the program's time is up.
type Abort struct{}

func (Abort) apply(t *transition) error {
	t.drain()
	return nil
}

func (t *transition) drain() {
	if t.Phase >= Draining {
		return
	}
	if t.Role == PausedReplica { // the new master's request to resume was lost
		t.Role = Replica
	}
	t.Phase = Draining
	t.do(Drain{Timeout: t.End.Requested})
}

// LoopsEnded ends Drain.
type LoopsEnded struct{}

func (LoopsEnded) apply(t *transition) error {
	t.Phase = Stopped
	return nil
}
