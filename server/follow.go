package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/replication"
	"github.com/cellserver/cellserver/server/internal/identity"
)

// This file follows a master. One goroutine does everything: it connects, loads the master's keys if it has to, applies the stream, and
// says how far it is. Package replication has the protocol; followstream.go applies the commands.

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

// follow keeps the server connected to a master until the link ends. After a link that was up, it tries again at once.
func (s *Server) follow(k *masterLink) {
	var retry backoff
	for !k.ended() {
		err := s.converse(k)
		wasUp := k.isUp()
		if wasUp { // first, or the link would seem for a moment never to have been up
			k.downSinceNs.Store(int64(s.clock.Uptime()))
		}
		k.state.Store(linkWaits)
		if k.ended() {
			return
		}
		if wasUp {
			s.log.Warning("Connection with master lost: %v", err)
			retry = backoff{}
			continue
		}
		s.log.Warning("Error condition on socket for SYNC: %v", err)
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
	if errors.Is(err, persistence.ErrDamage) {
		least = reconnectEvery // the next one is likely to be the same
	}
	b.resync = min(max(2*b.resync, least), resyncEvery)
	return b.resync
}

// converse follows the master over one connection, and returns why that has ended.
func (s *Server) converse(k *masterLink) error {
	k.state.Store(linkConnects)
	s.log.Notice("Connecting to MASTER %s:%d", k.host, k.port)
	conn, err := s.dialMaster(k)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(k.ctx, func() { _ = conn.Close() })() // ends whatever waits for the master
	k.state.Store(linkAsks)
	s.log.Notice("MASTER <-> REPLICA sync started")
	link := replication.NewLink(conn)
	self := s.introduction()
	k.wantsReclaimed.Store(self.WantsReclaimed)
	refused, err := link.Introduce(self)
	if err != nil {
		return err
	}
	for _, answer := range refused {
		s.log.Notice("(Non critical) Master does not understand %s", answer)
	}
	place := s.stream.Place()
	if s.master.needsResync.Load() || s.master.keysDropped.Load() {
		place.ID = ""
	}
	takesOver := k.failover != nil && s.failover.Load() == k.failover
	answer, err := link.Ask(place.ID, place.Offset, takesOver)
	if takesOver {
		s.settleFailover(k.failover, err)
	}
	if err != nil {
		return err
	}
	if answer.Full {
		if err := s.copyKeys(k, link, answer); err != nil {
			return fmt.Errorf("%w: %w", errResyncFailed, err)
		}
	} else if err := s.resumeStream(k, answer); err != nil {
		return err
	}
	return s.takeStream(k, conn, link, answer.Silent)
}

// introduction says how others reach this server.
func (s *Server) introduction() replication.Introduction {
	c := s.config()
	self := replication.Introduction{User: c.MasterUser, Password: c.MasterAuth, Address: c.ReplicaAnnounceIP, Port: c.ReplicaAnnouncePort}
	self.WantsReclaimed = s.stream.TellsReclaimed()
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
	server   *Server
	link     *masterLink
	patience func() time.Duration
}

func (c *masterConn) Read(data []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.patience())); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(data)
	if n > 0 {
		c.server.master.receivedBytes.Add(c.server.clock.Now(), int64(n))
		c.link.heardNs.Store(int64(c.server.clock.Uptime()))
	}
	return n, err
}

func (c *masterConn) Write(data []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(c.server.replTimeout())); err != nil {
		return 0, err
	}
	return c.Conn.Write(data)
}

// resumeStream prepares for the rest of a stream whose beginning the server has had.
func (s *Server) resumeStream(k *masterLink, answer replication.Answer) error {
	place := s.stream.Place()
	isNew := answer.ID != "" && answer.ID != place.ID
	if !s.inStep(k, func(int64) {
		if isNew {
			s.stream.Branch(answer.ID)
			s.stream.Relay(nil, place.DB) // where the new master goes on as well
		}
		s.play(k, true)
	}) {
		return errReplaced
	}
	k.lacksCopy.Store(false)
	if isNew {
		s.cutReplicas()
		s.log.Notice("Master replication ID changed to %s", answer.ID)
	}
	s.log.Notice("Successful partial resynchronization with master.")
	return nil
}

// errReplaced ends what a link does when the server follows another master, or none.
var errReplaced = errors.New("the server no longer follows this master")

// copyKeys replaces all keys by those that the master sends. Until they are complete, the old ones are served,
// if there is memory for both.
func (s *Server) copyKeys(k *masterLink, link *replication.Link, answer replication.Answer) error {
	s.log.Notice("Full resync from master: %s:%d", answer.ID, answer.Offset)
	k.lacksCopy.Store(true)
	k.copied.Store(0)
	k.copySize.Store(-1)
	k.state.Store(linkCopies)
	payload, err := link.Payload()
	if err != nil {
		return err
	}
	k.copySize.Store(payload.Length)
	data := s.shards.NewLoad()
	defer data.Discard() // afterwards it has the old keys
	told := s.clock.Uptime()
	found, _, err := persistence.ReadRDB(payload, persistence.RDBOptions{
		NowNanos:           s.clock.Now(),
		Databases:          s.config().Databases,
		SkipOtherDatabases: true,
		Progress: func(bytesRead int64) error {
			k.copied.Store(bytesRead)
			if err := s.makeRoomForResync(k, data); err != nil {
				return err
			}
			if now := s.clock.Uptime(); now-told >= acknowledgeEvery {
				told = now
				return link.KeepAlive()
			}
			return nil
		},
	}, data.Store)
	if err == nil {
		_, err = io.Copy(io.Discard, payload)
	}
	if err != nil {
		return err
	}
	history := replication.History{ID: answer.ID, Offset: answer.Offset}
	if answer.ID == "" {
		history.ID = identity.NewID()
	}
	s.clock.NotBefore(found.ClockNanos)
	warning := (&persistence.Loaded{Found: found}).Warning()
	if !s.inStep(k, func(int64) {
		s.replaceKeys(data)
		s.stream.Restart(history)
		s.stream.Relay(nil, found.Stream.DB)
		s.stream.SetLeftOut(warning != "" || found.Stream.LeftOut)
		s.master.completeAt.Store(found.CompleteAt)
		s.master.keysDropped.Store(false)
		s.master.needsResync.Store(false)
		s.play(k, true)
	}) {
		return errReplaced
	}
	k.lacksCopy.Store(false)
	s.cutReplicas()
	s.log.Notice("MASTER <-> REPLICA sync: Finished with success: %d keys", found.Entries)
	if warning != "" {
		s.log.Warning("Of the master's keys, %s", warning)
	}
	return nil
}

// inStep runs a step over all shards for a goroutine that is no loop. It returns false, and has done nothing, if the server no longer
// follows the master of that link.
func (s *Server) inStep(k *masterLink, step func(nowNanos int64)) (follows bool) {
	s.bustle.goesOn() // the log and the sweeps have work, though all loops may rest
	s.shards.ExclusivelyAll(waitForShard, func() {
		if follows = s.master.link.Load() == k; !follows {
			return
		}
		now := s.clock.Now()
		for _, l := range s.loops {
			s.makeRoom(l, now)
		}
		s.shards.Advance(now)
		step(now)
		for _, l := range s.loops {
			l.shard.HandOver(now)
			l.shard.CountChanges()
			l.publishShard(now)
		}
	})
	return follows
}

// isComplete reports whether the server has the keys of one moment at its master.
func (s *Server) isComplete() bool { return s.stream.Offset() >= s.master.completeAt.Load() }

// errWantsMore ends a connection to a master that has to learn that the server has a replica which hears of reclaimed keys.
var errWantsMore = errors.New("the master has to tell of reclaimed keys")

// errNeedsResync ends a connection so that the next one brings a full resync.
var errNeedsResync = errors.New("keys came from a database that this server does not have, which takes a full resync")

// takeStream applies what the master sends, and tells it how far the server is, until the connection ends.
func (s *Server) takeStream(k *masterLink, conn *masterConn, link *replication.Link, silent bool) error {
	r := newReplayer(s, k, link)
	acknowledged := s.clock.Uptime() - acknowledgeEvery // the first is due at once: some masters wait for it
	conn.patience = func() time.Duration { return max(time.Millisecond, acknowledged+acknowledgeEvery-s.clock.Uptime()) }
	for received := true; ; {
		if s.stream.TellsReclaimed() && !k.wantsReclaimed.Load() {
			return errWantsMore
		}
		if received {
			if err := r.apply(); err != nil {
				return err
			}
		}
		if s.isComplete() {
			k.state.Store(linkUp)
		}
		now := s.clock.Uptime()
		if s.master.needsResync.Load() && now >= k.nextResync {
			k.nextResync = now + resyncEvery
			return errNeedsResync
		}
		if !silent && (r.mustAnswer || now-acknowledged >= acknowledgeEvery) {
			acknowledged = now
			s.writeAOF() // the server may be killed, restarted and promoted
			if err := link.Acknowledge(s.stream.Offset(), r.saved()); err != nil {
				return err
			}
		}
		err := link.Receive()
		received = err == nil
		silence := s.clock.Uptime() - time.Duration(k.heardNs.Load())
		if !received && (!errors.Is(err, os.ErrDeadlineExceeded) || silence >= s.replTimeout()) {
			return err
		}
	}
}
