package lifecycle

// Lines for the server log.
type (
	// A Notice is a line of that level.
	Notice string
	// A Warning is a line of that level.
	Warning string
)

// The actions on the role.
type (
	// BecomeReplica ends the link to the last master, if any, and opens one to another.
	BecomeReplica struct {
		Master Address
		// FailoverID, unless it is 0, has the link ask the other server to take over. Its answer is a
		// FailoverAccepted or an AbortFailover.
		FailoverID int
	}
	// BecomeMaster ends the link to the master, and begins a new history.
	BecomeMaster struct{}
	// WatchReplicas sends CheckReplicas in the background, for as long as the failover awaits a replica.
	WatchReplicas struct{ FailoverID int }
	// WakeClients lets the commands that have waited go on.
	WakeClients struct{}
)

// The actions of a shutdown.
type (
	// AwaitPeers waits for the other nodes in the background, and ends with PeersAwaited.
	AwaitPeers struct{ Signal string }
	// ScheduleShutdown ends a running script, and has a loop send RequestShutdown with the signal's options.
	ScheduleShutdown struct{ Signal string }
	// Save completes the files as the options say, and ends with SaveSucceeded or SaveFailed.
	Save struct{ Options }
	// SkipSave cancels the snapshot that would be taken at the very end.
	SkipSave struct{}
	// SeekCopy finds out whether another server has the keys, and ends with CopySought.
	SeekCopy struct {
		HandOver bool // a replica is asked to take over first
	}
	// AbandonFiles makes the end succeed although the files are incomplete.
	AbandonFiles struct{}
	// CancelShutdown tells the supervisor and the other nodes that the server stays.
	CancelShutdown struct{}
	// AnnounceEnd tells the program to call Shutdown.
	AnnounceEnd struct{}
	// HandOver asks the replicas to take over, and ends with HandOverEnded.
	HandOver struct{}
	// Redirect passes on the Raft leadership and waits for clients to move. It ends with RedirectEnded.
	Redirect struct{ Await Clients }
	// Drain closes the listeners and tells the loops to end. It ends with LoopsEnded.
	Drain struct {
		Timeout bool // clients that do not read are cut off after a while
	}
)

// Clients says whom a node that stops waits for while it redirects.
type Clients string

// The values of Clients.
const (
	NoClients     Clients = "none"
	ActiveClients Clients = "active" // those that are being redirected
	IdleClients   Clients = "idle"   // also those that may still take the node for the master
)

func (Notice) isAction()           {}
func (Warning) isAction()          {}
func (BecomeReplica) isAction()    {}
func (BecomeMaster) isAction()     {}
func (WatchReplicas) isAction()    {}
func (WakeClients) isAction()      {}
func (AwaitPeers) isAction()       {}
func (ScheduleShutdown) isAction() {}
func (Save) isAction()             {}
func (SkipSave) isAction()         {}
func (SeekCopy) isAction()         {}
func (AbandonFiles) isAction()     {}
func (CancelShutdown) isAction()   {}
func (AnnounceEnd) isAction()      {}
func (HandOver) isAction()         {}
func (Redirect) isAction()         {}
func (Drain) isAction()            {}
