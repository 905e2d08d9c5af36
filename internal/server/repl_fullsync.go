package server

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/server/storage"
	"github.com/cellserver/cellserver/persistence"
)

// This file sends a replica a copy of all keys.
//
// Each copy has a goroutine of its own, which has the loops encode it in pieces between two passes, as for a snapshot. The replica's
// loop writes a piece as the peer reads, and the goroutine waits for that. So calls go on, a slow replica keeps nobody waiting, and a
// copy takes as little memory as a piece, however many keys there are.
//
// The copy begins with the stream's offset: every change is in the copy, in the stream behind that offset, or in both, which does no
// harm. Only if two databases are swapped meanwhile are both needed as they were, and the copy begins anew.
//
// This holds at a replica too, whose stream is its master's, as long as that sends changes that can be repeated. A Redis with redis-cell
// sends calls instead: those that come during the copy may be counted twice, which makes their keys stricter for a while.

// errNoMasterLink is the answer to a replica of a replica that has to try again later.
const errNoMasterLink = argv.ReplyError("NOMASTERLINK Can't SYNC while not connected with my master")

// errReplicaGone ends a copy whose replica has disconnected.
var errReplicaGone = errors.New("the connection is lost")

// A transfer sends a copy to one replica.
type transfer struct {
	server  *Server
	conn    *conn
	replica *replica
	place   persistence.StreamPlace // where the copy begins
	swaps   uint64                  // of databases, before it begins
	begun   bool                    // the replica has been sent more than empty lines
}

// sendCopy sends the connection, which has just become a replica, a copy of all keys and then the stream.
func (l *loop) sendCopy(c *conn) {
	s := l.server
	s.replicas.copies.Add(1)
	c.replica.sent = make(chan struct{}, 1)
	t := &transfer{server: s, conn: c, replica: c.replica}
	s.keepers.Go(func() {
		switch err := t.run(); {
		case err == nil:
			s.log.Notice("Synchronization with replica %s succeeded", t.replica.name())
		case err != errReplicaGone && err != ErrServerClosed:
			s.log.Warning("Synchronization with replica %s failed: %v", t.replica.name(), err)
			_ = t.onLoop(func(l *loop) { l.close(c) }) // it is gone already, if that fails
		}
	})
}

func (t *transfer) run() error {
	err := t.attempt()
	for errors.Is(err, persistence.ErrSwapped) && !t.begun {
		err = t.attempt()
	}
	if err != nil {
		return err
	}
	return t.onLoop(t.end)
}

// attempt sends a copy. If databases are swapped meanwhile, it returns persistence.ErrSwapped.
func (t *transfer) attempt() error {
	if err := t.begin(); err != nil {
		return err
	}
	if t.replica.takesMark {
		return t.stream()
	}
	return t.viaFile()
}

// begin takes the replica's place in the stream, which is turned on if it is not.
func (t *transfer) begin() error {
	s, r := t.server, t.replica
	var reader *replication.Reader
	s.shards.ExclusivelyAll(waitForShard, func() {
		if s.follower.NeedsResync() { // since PSYNC was accepted
			return
		}
		if !s.replicas.isOn.Load() {
			if s.isReplica() {
				return
			}
			s.startStream()
		}
		if r.hearsOfReclaimed() {
			s.tellReclaimed()
		}
		s.tagHistory()
		reader, t.place = s.stream.Follow()
		t.swaps = s.shards.Swaps()
	})
	if reader == nil {
		return errNoMasterLink
	}
	err := t.onLoop(func(*loop) {
		if r.reader != nil {
			r.reader.Close()
		}
		r.reader = &streamReader{reader, s}
		s.writeOffset() // that which the replica starts from
		s.replicas.advance(r, getsCopy)
	})
	if err != nil {
		reader.Close()
	}
	return err
}

// stream sends the copy as it is encoded, between two equal marks, since its length is not known.
func (t *transfer) stream() error {
	mark := serverid.NewID()
	out := &payload{transfer: t, head: "$EOF:" + mark + "\r\n"}
	if err := t.encode(out, t.server.betweenPasses); err != nil {
		return err
	}
	return t.send([]byte(mark))
}

// viaFile writes the copy into a file and then sends it with its length.
func (t *transfer) viaFile() error {
	file, err := os.CreateTemp(t.server.config().Dir, "temp-replica-*.rdb")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	if err := t.encode(file, t.keepingAlive(t.server.betweenPasses)); err != nil {
		return err
	}
	length, err := file.Seek(0, io.SeekCurrent)
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		return err
	}
	_, err = io.Copy(&payload{transfer: t, head: fmt.Sprintf("$%d\r\n", length)}, file)
	return err
}

// keepingAlive wraps use so that the replica hears something every second. An empty line means nothing before the copy begins.
func (t *transfer) keepingAlive(use storage.UsePiece) storage.UsePiece {
	told := time.Now()
	return func(shard int, encode func()) error {
		if time.Since(told) >= time.Second {
			told = time.Now()
			if err := t.send([]byte("\n")); err != nil {
				return err
			}
		}
		return use(shard, encode)
	}
}

func (t *transfer) encode(out io.Writer, use storage.UsePiece) error {
	w := persistence.NewRDBWriter(out, persistence.RDBHeader{
		ClockNanos: t.server.clock.Now(),
		Version:    serverid.RedisVersion,
		ForReplica: true,
		Stream:     t.place,
		Revision:   t.server.stream.Revision(),
		Origin:     t.server.stream.Origin(),
		Policies:   t.server.policies.Stored(),
	})
	if !t.replica.wantsNoKeys {
		w.WriteScripts(t.server.store.Scripts.Texts())
		if err := t.server.shards.WritePiecesSince(t.swaps, w, use); err != nil {
			return err
		}
		w.CompleteAt(t.server.streamedUntil())
	}
	return w.Close()
}

// streamedUntil returns the offset of the stream that follows all changes until now.
func (s *Server) streamedUntil() (offset int64) {
	s.shards.ExclusivelyAll(waitForShard, func() {
		s.shards.HandOver(s.clock.Now())
		offset = s.stream.Offset()
	})
	return offset
}

// A payload is what follows the answer to PSYNC. Answer and head leave with the first piece, since until then the copy may begin anew.
type payload struct {
	*transfer
	head string
}

// Write sends a piece of the copy.
func (p *payload) Write(piece []byte) (int, error) {
	if p.head != "" {
		head := p.head
		if !p.replica.neverAcks {
			head = fmt.Sprintf("+FULLRESYNC %s %d\r\n%s", p.place.ID, p.place.Offset, head)
		}
		p.head, p.begun = "", true
		if err := p.send([]byte(head)); err != nil {
			return 0, err
		}
	}
	if err := p.send(piece); err != nil {
		return 0, err
	}
	return len(piece), nil
}

// send has the loop write a piece and returns when the peer has accepted all of it.
func (t *transfer) send(piece []byte) error {
	t.conn.loop.post(&envelope{Deliver: func(*loop) {
		if t.conn.life == alive {
			t.replica.first = piece
			t.conn.feed()
		}
	}})
	return t.await(t.replica.sent)
}

// onLoop runs a function on the replica's loop and returns when it has run.
func (t *transfer) onLoop(do func(l *loop)) error {
	done := make(chan struct{}, 1)
	t.conn.loop.post(&envelope{Deliver: func(l *loop) {
		if t.conn.life == alive {
			do(l)
			done <- struct{}{}
		}
	}})
	return t.await(done)
}

func (t *transfer) await(done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-t.replica.gone:
		return errReplicaGone
	case <-t.server.stopped:
		return ErrServerClosed
	}
}

// end is called when the peer has accepted the whole copy. After a copy with marks, the stream begins with the replica's first ACK: until
// then nothing may follow the mark.
func (t *transfer) end(l *loop) {
	c, r := t.conn, t.replica
	if r.wantsCopy {
		c.end()
		c.flush()
		return
	}
	r.heardNs.Store(l.now)
	l.server.replicas.advance(r, isOnline)
	if !r.takesMark || r.hasAcked { // the ACK may be faster than the news that the copy was accepted
		r.streams = true
		c.feed()
	}
}
