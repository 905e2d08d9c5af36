package lifecycle

// This file has a shutdown for as long as it can fail. stop.go has the rest.

// A Phase says how far a server's shutdown is.
type Phase uint8

// The phases, in order. The package comment describes them.
const (
	Serving Phase = iota
	AwaitingPeers
	Saving
	Unsaved
	Committed
	HandingOver
	Redirecting
	Draining
	Stopped
)

// String returns the name of the constant.
func (p Phase) String() string {
	return [...]string{"Serving", "AwaitingPeers", "Saving", "Unsaved", "Committed", "HandingOver", "Redirecting", "Draining", "Stopped"}[p]
}

// Options are the words of SHUTDOWN.
type Options struct {
	Save, NoSave bool
	Now          bool // wait neither for replicas nor for clients
	Force        bool // end even if the keys are lost
}

// pending is the work that has begun and whose last event is still to come.
type pending struct {
	awaitsPeers bool
	saves       int
	unsaved     SaveFailed // the request that is in the phase Unsaved
	takesOver   bool
}

// fallBack sets the phase to that of the most advanced request, unless one is past Saving.
func (t *transition) fallBack() {
	switch {
	case t.Phase > Saving:
	case t.pending.saves > 0:
		t.Phase = Saving
	case t.pending.awaitsPeers:
		t.Phase = AwaitingPeers
	default:
		t.Phase = Serving
	}
}

// Signal is SIGINT or SIGTERM.
type Signal struct {
	Name string
	Safe bool // the node must wait until the cluster can do without it
}

func (e Signal) apply(t *transition) error {
	switch {
	case t.Phase >= Committed:
	case !e.Safe:
		t.warn("Received %s scheduling shutdown...", e.Name)
		t.do(ScheduleShutdown{e.Name})
	case !t.pending.awaitsPeers:
		t.pending.awaitsPeers = true
		t.fallBack()
		t.do(AwaitPeers{e.Name})
	}
	return nil
}

// PeersAwaited ends AwaitPeers.
type PeersAwaited struct {
	Signal  string
	MayStop bool
}

func (e PeersAwaited) apply(t *transition) error {
	t.pending.awaitsPeers = false
	t.fallBack()
	if !e.MayStop {
		return nil
	}
	return Signal{Name: e.Signal}.apply(t)
}

// RequestShutdown is SHUTDOWN, or a signal that has reached a loop. Only a loop sends it.
type RequestShutdown struct {
	Options
	IsLoading bool // so the files have more than the memory
	HasFiles  bool // an AOF or save points are configured
}

func (e RequestShutdown) apply(t *transition) error {
	switch {
	case t.Phase >= Committed:
	case e.NoSave || e.IsLoading:
		t.do(SkipSave{})
	case e.Save || e.HasFiles:
		t.pending.saves++
		t.fallBack()
		t.do(Save{e.Options})
		return nil
	}
	t.commit(e.Options)
	return nil
}

// SaveSucceeded ends Save. The sender has held all shards since the files were complete.
type SaveSucceeded struct{ Options }

func (e SaveSucceeded) apply(t *transition) error {
	t.pending.saves--
	t.End.Saved = t.End.Saved || !e.Force
	t.commit(e.Options)
	return nil
}

// SaveFailed ends Save. It may have to wait, so no loop sends it.
type SaveFailed struct {
	Options
	Cause string
}

func (e SaveFailed) apply(t *transition) error {
	t.pending.saves--
	switch {
	case t.Phase >= Committed:
		return nil
	case t.Phase == Unsaved || t.pending.takesOver:
		return ErrNotYet
	}
	t.Phase, t.pending.unsaved = Unsaved, e
	if e.Save { // the user wants a file, and no copy will do
		return CopySought{}.apply(t)
	}
	t.do(SeekCopy{HandOver: t.InCluster && !t.Role.Follows() && !e.Now})
	return nil
}

// CopySought ends SeekCopy.
type CopySought struct {
	ReplicaTookOver bool
	MasterHasKeys   bool
}

func (e CopySought) apply(t *transition) error {
	request := t.pending.unsaved
	t.pending.unsaved = SaveFailed{}
	switch {
	case e.ReplicaTookOver || e.MasterHasKeys:
		t.warn("Error trying to save the DB. Exit anyway, since the master has the keys: %s", request.Cause)
		t.do(AbandonFiles{})
		t.End.wasMaster = t.End.wasMaster || e.ReplicaTookOver
		t.commit(request.Options)
	case request.Force:
		t.warn("Error trying to save the DB. Exit anyway: %s", request.Cause)
		t.commit(request.Options)
	case t.Phase == Unsaved:
		t.warn("Error trying to save the DB, can't exit: %s", request.Cause)
		t.do(CancelShutdown{})
		t.Phase = Saving
		t.fallBack()
	}
	return nil
}

// commit makes a requested shutdown final.
func (t *transition) commit(o Options) {
	if t.Phase < Committed {
		t.Phase, t.End.AtOnce = Committed, o.Now
	}
	if !t.End.Requested {
		t.End.Requested = true
		t.do(AnnounceEnd{})
	}
}

// BeginTakeover is a stopping master's request that this replica take over. It may have to wait, so no
// loop sends it. Unless it is refused, the sender takes over and then sends TakeoverEnded.
type BeginTakeover struct{}

func (BeginTakeover) apply(t *transition) error {
	switch {
	case t.Phase >= Committed:
		return Refusal("ERR This replica is shutting down")
	case t.Phase == Unsaved || t.pending.takesOver:
		return ErrNotYet
	}
	t.pending.takesOver = true
	return nil
}

// TakeoverEnded says that the replica has taken over, or has given up.
type TakeoverEnded struct{}

func (TakeoverEnded) apply(t *transition) error {
	t.pending.takesOver = false
	return nil
}
