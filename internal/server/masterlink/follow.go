package masterlink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/persistence"
)

// This file follows a master. One goroutine does everything: it connects, loads the master's keys if it has to, applies the stream, and
// says how far it is. Package replication has the protocol; stream.go applies the commands.

const (
	// reconnectSoon is how long to wait after a failed attempt to reach the master, and reconnectEvery after several. The first failures
	// are often those of a master that is itself about to find its own.
	reconnectSoon  = 20 * time.Millisecond
	reconnectEvery = time.Second
	// resyncEvery is the longest wait after full resyncs that failed, and the least time between two
	// that the replica asks for by itself. Each costs a Redis a fork.
	resyncEvery = time.Minute
	// acknowledgeEvery is how often a master hears how far its replica is, and, while that loads the keys, that it is alive.
	acknowledgeEvery = time.Second
)

// Follow keeps the server connected to a master until the link ends. After a link that was up, it tries again at once.
func (f *Follower) Follow(k *Link) {
	var retry backoff
	var failures repeatFilter
	f.Log.Notice("Connecting to MASTER %s:%d", k.Host, k.Port)
	for !k.Ended() {
		err := f.converse(k)
		wasUp := k.IsUp()
		if wasUp { // first, or the link would seem for a moment never to have been up
			k.downSinceNs.Store(int64(f.Clock.Uptime()))
		}
		k.state.Store(linkWaits)
		k.holdsOut.Store(errors.Is(err, replication.ErrHeld))
		if k.Ended() {
			return
		}
		if wasUp {
			f.Log.Warning("Connection with master lost: %v", err)
			k.failure.Store(nil)
			retry, failures = backoff{}, repeatFilter{}
			continue
		}
		k.failure.Store(&err)
		switch isNews := errors.Is(err, errResyncFailed) || failures.isNews(err.Error(), f.Clock.Uptime()); {
		case isNews && k.HoldsOut():
			f.Log.Warning("WARNING: The master %s started without data, so this replica keeps its keys and does not follow it. "+
				"To make it the master, send it REPLICAOF NO ONE. To give its keys up, send it REPLICAOF %s %d", k.Address(), k.Host, k.Port)
		case isNews:
			f.Log.Warning("Error condition on socket for SYNC: %v", err)
		}
		select {
		case <-k.ctx.Done():
		case <-time.After(retry.after(err)):
		}
	}
}

// errResyncFailed marks the errors that occur after the master has begun a full resync.
var errResyncFailed = errors.New("full resync failed")

// A backoff spaces out the attempts to bring a link up. Failed full resyncs count separately, so
// that a master that was only unreachable is found again soon.
type backoff struct{ connect, resync time.Duration }

// after returns how long to wait after an attempt that failed with err.
func (b *backoff) after(err error) time.Duration {
	if !errors.Is(err, errResyncFailed) {
		b.connect = min(max(2*b.connect, reconnectSoon), reconnectEvery)
		return b.connect
	}
	least := reconnectSoon
	if _, isFull := errors.AsType[*process.FullError](err); isFull || errors.Is(err, persistence.ErrDamage) {
		least = reconnectEvery // the next one is likely to be the same
	}
	b.resync = min(max(2*b.resync, least), resyncEvery)
	return b.resync
}

// converse follows the master over one connection, and returns why that has ended.
func (f *Follower) converse(k *Link) error {
	if k.sawBlankCopy && f.stakeOf(k).mayHoldOut() {
		return replication.ErrHeld // by now that master has keys, and its next copy would look like any other
	}
	k.state.Store(linkConnects)
	conn, err := f.dialMaster(k)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(k.ctx, func() { _ = conn.Close() })() // ends whatever waits for the master
	defer f.watchName(k, conn)()
	k.state.Store(linkAsks)
	link := replication.NewLink(conn)
	self := f.introduction()
	k.wantsReclaimed.Store(self.WantsReclaimed)
	refused, err := link.Introduce(self)
	if err != nil {
		return err
	}
	told := link.MasterDigest()
	k.takesProfiles.Store(told != "")
	k.refusesLogin.Store(false)
	k.skipsLogin.Store(link.SkippedLogin())
	for _, answer := range refused {
		f.Log.Notice("(Non critical) Master does not understand %s", answer)
	}
	place := f.Stream.Place()
	if f.needsResync.Load() || f.keysDropped.Load() {
		place.ID = ""
	}
	if told != "" && place.ID != "" { // only a cellserver understands the list, and a full resync brings all scripts
		if err := f.listScripts(conn); err != nil {
			return err
		}
	}
	atStake := f.stakeOf(k)
	if told != "" && atStake != nil {
		if err := atStake.claim(conn); err != nil {
			return err
		}
	}
	var settle func(refusal error)
	if k.failover != nil {
		settle = k.failover()
	}
	takesOver, asked := settle != nil, f.Clock.Uptime()
	answer, err := link.Ask(place.ID, place.Offset, takesOver)
	if takesOver {
		settle(err)
	}
	if err != nil {
		return err
	}
	k.holdsOut.Store(false)
	f.Log.Notice("MASTER <-> REPLICA sync started")
	if f.BeforeResync != nil {
		if err := f.BeforeResync(k.ctx, answer.Full); err != nil {
			return fmt.Errorf("%w: %w", errResyncFailed, err)
		}
	}
	if answer.Full {
		err = f.resyncFully(k, link, answer, asked, atStake)
	} else {
		err = f.resumeStream(k, answer)
	}
	if err != nil {
		return err
	}
	f.resynced(k)
	return f.takeStream(k, conn, link, answer.Silent)
}

func (f *Follower) resyncFully(k *Link, link *replication.Link, answer replication.Answer, asked time.Duration, atStake *stake) error {
	err := f.prepareFullResync(atStake, answer)
	if err == nil {
		err = f.copyKeys(k, link, answer, asked, atStake)
	}
	if err == nil || err == replication.ErrHeld {
		return err
	}
	return fmt.Errorf("%w: %w", errResyncFailed, err)
}

// OwnAddress returns where the master of a link can reach this server. The host is "" if that is not known.
func (f *Follower) OwnAddress(k *Link) (host string, port int) {
	self := f.introduction()
	localIP, _ := k.localIP.Load().(string)
	return cmp.Or(self.Address, localIP), self.Port
}

// introduction says how others reach this server.
func (f *Follower) introduction() replication.Introduction {
	c := f.Config()
	login := c.PeerLogin()
	self := replication.Introduction{User: login.User, Password: login.Password, OnlyIfAsked: login.IsOwn,
		Address: c.ReplicaAnnounceIP, Port: c.ReplicaAnnouncePort}
	self.WantsReclaimed, self.Digest = f.Stream.TellsReclaimed(), f.Drift.Own()
	if self.Port == 0 {
		self.Port = c.Port
		if c.TLSReplication && c.TLSPort != 0 {
			self.Port = c.TLSPort
		}
	}
	return self
}

// A masterConn is the connection to a master. Its Read fails once the master has been silent for longer than patience.
type masterConn struct {
	net.Conn
	follower *Follower
	link     *Link
	patience func() time.Duration
}

func (c *masterConn) Read(data []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.patience())); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(data)
	if n > 0 {
		c.follower.ReceivedBytes.Add(c.follower.Clock.Now(), int64(n))
		c.link.heardNs.Store(int64(c.follower.Clock.Uptime()))
	}
	return n, err
}

func (c *masterConn) Write(data []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(c.follower.replTimeout())); err != nil {
		return 0, err
	}
	return c.Conn.Write(data)
}

// resumeStream prepares for the rest of a stream whose beginning the server has had.
func (f *Follower) resumeStream(k *Link, answer replication.Answer) error {
	place := f.Stream.Place()
	isNew := answer.ID != "" && answer.ID != place.ID
	if !f.InStep(k, func(int64) {
		if isNew {
			f.Stream.Branch(answer.ID)
			f.Stream.Relay(nil, place.DB) // where the new master goes on as well
		}
		f.Play(true)
	}) {
		return ErrReplaced
	}
	k.lacksCopy.Store(false)
	if isNew {
		f.CutReplicas()
		f.Log.Notice("Master replication ID changed to %s", answer.ID)
	}
	f.Log.Notice("Successful partial resynchronization with master.")
	return nil
}

// ErrReplaced ends what a link does when the server follows another master, or none.
var ErrReplaced = errors.New("the server no longer follows this master")

// copyKeys replaces all keys by those that the master sends. Until they are complete, the old ones are served,
// if there is memory for both.
func (f *Follower) copyKeys(k *Link, link *replication.Link, answer replication.Answer, asked time.Duration, atStake *stake) error {
	f.Log.Notice("Full resync from master: %s:%d", answer.ID, answer.Offset)
	lackedCopy := k.lacksCopy.Swap(true)
	k.copied.Store(0)
	k.copySize.Store(-1)
	k.state.Store(linkCopies)
	payload, err := link.Payload()
	if err != nil {
		return err
	}
	k.copySize.Store(payload.Length)
	data := f.Shards.NewLoad()
	defer data.Discard() // afterwards it has the old keys
	data.LimitsOnly = f.Config().LimitsOnly
	shadow := &persistence.Shadow{}
	told := f.Clock.Uptime()
	options := persistence.RDBOptions{
		NowNanos:           f.Clock.Now(),
		Databases:          f.Config().Databases,
		SkipOtherDatabases: true,
		Shadow:             shadow,
		Progress: func(bytesRead int64) error {
			k.copied.Store(bytesRead)
			if err := f.MakeRoom(k, data); err != nil {
				return err
			}
			if now := f.Clock.Uptime(); now-told >= acknowledgeEvery {
				told = now
				return link.KeepAlive()
			}
			return nil
		},
	}
	heard := f.readMasterClock(&options, data, asked)
	found, _, err := persistence.ReadRDB(payload, options, data)
	if err == nil {
		_, err = io.Copy(io.Discard, payload)
	}
	if err != nil {
		return err
	}
	if isBlank(&found) && atStake.mayHoldOut() && !f.KeysDropped() {
		k.sawBlankCopy = true
		k.lacksCopy.Store(lackedCopy) // so that Sentinel sees the offset of the keys that stay
		return replication.ErrHeld
	}
	history := replication.History{ID: answer.ID, Offset: answer.Offset}
	if answer.ID == "" {
		history.ID = serverid.NewID()
	}
	f.Clock.HearMaster(max(found.ClockNanos-data.PutBackNanos, heard.nanos+int64(f.Clock.Uptime()-heard.at)))
	warning := (&persistence.Loaded{Found: found}).Warning()
	if f.AdoptPolicies != nil {
		f.AdoptPolicies(found.Policies)
	}
	replaceScripts := f.Scripts.Prepare(found.Scripts, found.ByCellserver())
	if !f.inStepAt(k, heard, func(int64) {
		replaceScripts()
		f.seal.Store(nil)
		f.adoptOrigin(atStake, found.Origin)
		f.replaceKeys(data, found.Revision)
		f.Stream.Restart(history)
		f.Stream.Relay(nil, found.Stream.DB)
		f.Stream.SetLeftOut(warning != "" || found.Stream.LeftOut)
		f.Stream.SetShadow(shadow)
		f.lacksStrings.Store(found.ByCellserver() && found.OtherStrings > 0)
		f.completeAt.Store(found.CompleteAt)
		f.keysDropped.Store(false)
		f.needsResync.Store(false)
		f.Play(true)
	}) {
		return ErrReplaced
	}
	k.lacksCopy.Store(false)
	f.CutReplicas()
	f.Log.Notice("MASTER <-> REPLICA sync: Finished with success: %d keys", found.Entries)
	if f.MovesKeysBack() {
		f.Log.Warning("The master is %v ahead of this machine's clock. Under accept-machine-clock, this replica moves its limits back "+
			"by that much, and the other nodes will do so once it is the master", time.Duration(data.PutBackNanos).Round(time.Second))
	}
	if warning != "" {
		f.Log.Warning("Of the master's keys, %s", warning)
	}
	return nil
}

// isComplete reports whether the server has the keys of one moment at its master.
func (f *Follower) isComplete() bool { return f.Stream.Offset() >= f.completeAt.Load() }

// errWantsMore ends a connection to a master that has to learn that the server has a replica which hears of reclaimed keys.
var errWantsMore = errors.New("the master has to tell of reclaimed keys")

// errNeedsResync ends a connection so that the next one brings a full resync.
var errNeedsResync = errors.New("keys came from a database that this server does not have, which takes a full resync")

// takeStream applies what the master sends, and tells it how far the server is, until the connection ends.
func (f *Follower) takeStream(k *Link, conn *masterConn, link *replication.Link, silent bool) error {
	r := newReplayer(f, k, link)
	acknowledged := f.Clock.Uptime() - acknowledgeEvery // the first is due at once: some masters wait for it
	conn.patience = func() time.Duration { return max(time.Millisecond, acknowledged+acknowledgeEvery-f.Clock.Uptime()) }
	for received, idle := true, false; ; {
		if f.Stream.TellsReclaimed() && !k.wantsReclaimed.Load() {
			return errWantsMore
		}
		if received {
			k.appliedNs.Store(k.heardNs.Load())
			if err := r.apply(); err != nil {
				return err
			}
		}
		if f.isComplete() {
			k.state.Store(linkUp)
		}
		now := f.Clock.Uptime()
		if f.needsResync.Load() && now >= k.nextResync {
			k.nextResync = now + resyncEvery
			return errNeedsResync
		}
		if !silent && (r.mustAnswer || now-acknowledged >= acknowledgeEvery) {
			acknowledged = now
			f.WriteAOF() // the server may be killed, restarted and promoted
			if err := link.Acknowledge(f.Stream.Offset(), r.saved()); err != nil {
				return err
			}
		}
		err := link.Receive()
		received = err == nil
		silence := f.Clock.Uptime() - time.Duration(k.heardNs.Load())
		if !received && (!errors.Is(err, os.ErrDeadlineExceeded) || silence >= f.replTimeout()) {
			return err
		}
		if received && idle {
			r.freshUntil = f.Clock.Uptime() + clockSkewWarning
		}
		idle = !received && silence >= caughtUpAfter
	}
}

func (f *Follower) dialMaster(k *Link) (*masterConn, error) {
	ctx, cancel := context.WithTimeout(k.ctx, f.replTimeout())
	defer cancel()
	conn, err := f.Dial(ctx, net.JoinHostPort(k.Host, strconv.Itoa(k.Port)))
	if err != nil {
		return nil, err
	}
	localIP, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	k.localIP.Store(localIP)
	return &masterConn{Conn: conn, follower: f, link: k, patience: f.replTimeout}, nil
}

// catchUpLook is how often CatchUp looks at the stream.
const catchUpLook = time.Millisecond

// CatchUp waits until this replica has all changes of its master. What it has of another history, however much that is, does not count.
func (f *Follower) CatchUp(ctx context.Context, end consensus.Ending) error {
	for !f.Stream.Has(end.History, end.Offset) || !f.isComplete() {
		select {
		case <-time.After(catchUpLook):
		case <-ctx.Done():
			return errors.New("ERR This replica does not catch up with its master")
		}
	}
	return nil
}
