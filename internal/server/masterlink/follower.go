package masterlink

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/drift"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/meter"
	"github.com/cellserver/cellserver/internal/server/scriptstore"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/persistence"
)

// Options are what a Follower needs of a server.
type Options struct {
	Config func() *config.Config
	Log    *logging.Logger
	Clock  *clock.Clock
	Shards *shard.Set
	Stream *replication.Stream // set to be relayed before Follow is called
	Drift  *drift.Tracker

	Scripts *scriptstore.Store

	// Files, if set, turns the guard on outside a cluster. A cluster guards its copies in BeforeResync.
	Files Files

	// Dial connects to the master.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// LookUp resolves the master's name.
	LookUp func(ctx context.Context, host string) ([]netip.Addr, error)
	// InStep runs step while nothing else uses any shard. It returns false, and has done nothing, if
	// the server no longer follows the master of that link.
	InStep func(k *Link, step func(nowNanos int64)) (follows bool)
	// Play says, within such a step, whether the stream has every change of the keys from now on.
	Play func(streamIsOn bool)
	// CutReplicas disconnects the server's own replicas if the stream has another ID now.
	CutReplicas func()
	// Relayed is called after each step that applies commands, with their length. It may wait, until
	// the link ends, to slow the master down.
	Relayed func(k *Link, bytes int)
	// Publish delivers a message of PUBLISH, or of SPUBLISH if sharded is set.
	Publish func(channel, payload []byte, sharded bool)
	// BeforeResync, if set, is called when the master has agreed to a resync. An error ends the attempt.
	BeforeResync func(ctx context.Context, isFull bool) error
	// AdoptPolicies, if set, gets the master's policies in their stored form, or "", before the keys of a full resync are used.
	AdoptPolicies func(stored string)
	// KeysReplaced, if set, is called in the step that replaces or drops all keys.
	KeysReplaced func()
	// MakeRoom is called whenever another piece of a full resync has been loaded. It may call DropKeys.
	MakeRoom func(k *Link, loaded *shard.Load) error
	// AOF returns the append-only file, or nil if there is none.
	AOF func() *persistence.Log
	// WriteAOF makes the changes so far outlive the process.
	WriteAOF func()
	// SetClockBack sets the clock back and calls rewind, which returns whether it has rewound the shards.
	SetClockBack func(by time.Duration, rewind func() bool) bool
}

// A Follower is the server's part as a replica.
type Follower struct {
	Options

	ctx     context.Context // of all links: ends with the loops
	end     context.CancelFunc
	skewNs  atomic.Int64 // how far the store's clock was ahead of the master's when the master last told its own
	hasSkew atomic.Bool  // the master tells its clock

	leftOutMu sync.Mutex // an old link may still be running when the next begins
	leftOut   leftOut
	// completeAt is the offset from which on the keys that a master has sent are those of one moment. The link is not up before.
	completeAt atomic.Int64
	// keysDropped is set from when the keys make room for a full resync until one succeeds, with
	// whichever master, or the server is promoted.
	keysDropped atomic.Bool
	// needsResync says that the stream has referred to keys that only a full resync can bring.
	needsResync atomic.Bool
	// lacksStrings says that limits-only has left out strings that a cellserver has.
	lacksStrings atomic.Bool
	seal         atomic.Pointer[Seal]
	putBackNanos atomic.Int64 // see MovesKeysBack

	ReceivedBytes meter.Counter // from masters
}

// A Failover is asked before each PSYNC whether the other server has yet to take over. If so, it returns
// a function, which gets the error with which that has refused, or nil.
type Failover func() (settle func(refusal error))

// New returns a Follower that follows no master yet.
func New(options Options) *Follower {
	ctx, cancel := context.WithCancel(context.Background())
	return &Follower{Options: options, ctx: ctx, end: cancel}
}

// Close ends all links.
func (f *Follower) Close() { f.end() }

// KeysDropped reports whether the keys have made room for a full resync that has not succeeded yet.
func (f *Follower) KeysDropped() bool { return f.keysDropped.Load() }

// NeedsResync reports whether the keys lack a part of the stream's history.
func (f *Follower) NeedsResync() bool { return f.needsResync.Load() }

// Promote forgets what the last master had yet to send. The caller has all shards.
func (f *Follower) Promote() {
	f.completeAt.Store(0)
	f.seal.Store(nil)
	f.putBackNanos.Store(0)
	f.needsResync.Store(false)
	f.lacksStrings.Store(false)
	f.Stream.SetShadow(nil)
	if f.keysDropped.Swap(false) {
		f.Log.Warning("Promoted without keys: they were dropped for a full resync that did not finish")
	}
}

func (f *Follower) replTimeout() time.Duration {
	return time.Duration(f.Config().ReplTimeoutSeconds) * time.Second
}

// A Link leads to one master, from one REPLICAOF to the next. It lasts longer than any connection.
type Link struct {
	Host string
	Port int
	ctx  context.Context // ends with the link
	end  context.CancelFunc

	wantsReclaimed atomic.Bool // the master knows that it has to tell of reclaimed keys
	takesProfiles  atomic.Bool // the master is a cellserver
	refusesLogin   atomic.Bool // it did at the last exchange of profiles
	skipsLogin     atomic.Bool // the master has not asked for a password

	failover Failover // by which the other is to become a master first; nil: it is one

	state       atomic.Int32 // linkWaits to linkUp
	heardNs     atomic.Int64 // the server's uptime when the master last sent something
	appliedNs   atomic.Int64 // the uptime when the stream last brought something
	downSinceNs atomic.Int64 // the uptime when the link was lost; negative: it has never been up, or the keys were dropped since

	failure atomic.Pointer[error] // why the last attempt to connect has failed

	lacksCopy atomic.Bool // the server's keys are those of another history, of which this master knows nothing

	consent      atomic.Int32 // a replication.Consent, for the next resync
	holdsOut     atomic.Bool  // the last attempt has ended with replication.ErrHeld
	sawBlankCopy bool         // and later ones will too; only for Follow's goroutine
	localIP      atomic.Value // a string: this end of the last connection

	copied, copySize atomic.Int64 // bytes of the copy of the master's keys that is coming; its size is -1 if unknown

	nextResync time.Duration // the uptime from which needsResync may end a connection; only for Follow's goroutine
}

// The states of a link, in the order in which it goes through them.
const (
	linkWaits    int32 = iota // for the next attempt
	linkConnects              // to the master
	linkAsks                  // for the stream
	linkCopies                // the master's keys
	linkUp                    // the stream is coming
)

// linkStates are the states' names in ROLE.
var linkStates = [...]string{linkWaits: "connect", linkConnects: "connecting", linkAsks: "handshake", linkCopies: "sync", linkUp: "connected"}

// NewLink returns a link to a master, for Follow. failover is nil unless the other has to take over first.
func (f *Follower) NewLink(host string, port int, failover Failover) *Link {
	ctx, cancel := context.WithCancel(f.ctx)
	k := &Link{Host: host, Port: port, ctx: ctx, end: cancel, failover: failover}
	k.downSinceNs.Store(-1)
	return k
}

// State returns the name of the link's state in ROLE.
func (k *Link) State() string { return linkStates[k.state.Load()] }

// DownSince returns the uptime when the link was lost. It is negative if the link has never been up, or
// the keys were dropped since.
func (k *Link) DownSince() time.Duration { return time.Duration(k.downSinceNs.Load()) }

// LastApplied returns the uptime when the stream last brought something, if only a ping.
func (k *Link) LastApplied() time.Duration { return time.Duration(k.appliedNs.Load()) }

// WantsReclaimed reports whether the master knows that it has to tell of reclaimed keys.
func (k *Link) WantsReclaimed() bool { return k.wantsReclaimed.Load() }

// End makes Follow return. It does not wait for that.
func (k *Link) End() { k.end() }

// IsUp reports whether the master's stream is coming.
func (k *Link) IsUp() bool { return k.state.Load() == linkUp }

// Ended reports whether the server no longer follows this master.
func (k *Link) Ended() bool { return k.ctx.Err() != nil }

// leftOut counts what a master has sent and a limiter has no use for, until the log has told.
type leftOut struct {
	count   int
	example string
	toldAt  time.Duration // the server's uptime
}
