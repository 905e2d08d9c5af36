package server

import (
	"bufio"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/server/internal/peer"
	"github.com/cellserver/cellserver/topology"
)

// This file moves keys of an open slot to another node, for MIGRATE, and has what export.go sends them with too.
//
// The loop of their shard marks the keys as on their way and encodes them; a goroutine sends them and waits for the answers; the loop deletes
// those that the other has, and lifts the marks. So at every moment one of the two decides on a key: this node while it has it, then the
// other. If the other does not answer, it may have a copy, but nobody asks it for a key that is still here, and a later copy replaces that.

// A movingKey is a key that was sent.
type movingKey struct {
	name     string
	tatNanos int64
	arrived  bool
}

const (
	errMigrateDial  = argv.ReplyError("IOERR error or timeout connecting to the client")
	errMigrateWrite = argv.ReplyError("IOERR error or timeout writing to target instance")
	errMigrateRead  = argv.ReplyError("IOERR error or timeout reading from target instance")
)

// migrate moves the keys, and returns how many there were.
func (s *Server) migrate(m *migration) (found int, err error) {
	shard := s.loops[s.shards.OfSlot(slot.Of(m.keys[0]))]
	var moving []*movingKey
	if !s.onShard(shard, func(l *loop) { moving = l.depart(m) }) {
		return 0, ErrServerClosed
	}
	if len(moving) == 0 {
		return 0, nil
	}
	err = s.sendKeys(m, moving)
	if !s.onShard(shard, func(l *loop) { err = l.settle(m, moving, err) }) {
		return 0, ErrServerClosed
	}
	return len(moving), err
}

// onShard runs a function on a loop with its shard. It returns false if the server ends before.
func (s *Server) onShard(l *loop, do func(l *loop)) bool {
	done := make(chan struct{})
	l.post(&envelope{OnShard: true, Deliver: func(l *loop) {
		do(l)
		close(done)
	}})
	select {
	case <-done:
		return true
	case <-s.stopped:
		return false
	}
}

// depart marks those keys that are here. Another MIGRATE may have sent some of them already: those are left to that.
func (l *loop) depart(m *migration) (moving []*movingKey) {
	view, number := l.server.view.Load(), slot.Of(m.keys[0])
	m.move, _ = view.Leaves(number)
	m.peer = m.move.To
	if owner := view.Owner(number); owner != nil && owner != view.Self {
		m.peer = owner.ID
	}
	l.shard.Engine().Advance(l.now)
	for _, each := range m.keys {
		if isMoving, _ := l.server.transit.has([][]byte{each}, l.now); isMoving {
			continue
		}
		if tatNanos, live := l.shard.Engine().Get(l.server.shards.Key(0, each)); live {
			l.server.transit.begin(each, l.now)
			moving = append(moving, &movingKey{name: string(each), tatNanos: tatNanos})
		}
	}
	return moving
}

// settle deletes the keys that have arrived, and lets commands on all go on. Keys stay if nobody will look for them where they have arrived,
// because the slot has stopped moving or moves elsewhere, and if only this node's master may delete them. And a key stays that has changed:
// this node was a replica in between, and the copy lacks what its master has decided.
func (l *loop) settle(m *migration, moving []*movingKey, sent error) error {
	s, e := l.server, l.shard.Engine()
	move, leaves := s.view.Load().Leaves(slot.Of(m.keys[0]))
	goesOn, stay := leaves && move == m.move, false
	for _, each := range moving {
		key := s.shards.Key(0, []byte(each.name))
		tatNanos, live := e.Get(key)
		switch hasChanged := live && tatNanos != each.tatNanos; {
		case !goesOn || hasChanged:
			stay = true
		case each.arrived && !m.copies:
			e.Delete(key)
		}
		s.transit.end(each.name)
	}
	l.shard.HandOver(l.now)
	if err := s.commitAOF(); err != nil { // before calls are redirected: a restart must not restore the keys
		return err
	}
	if sent == nil && stay {
		return argv.ReplyError("ERR The slot has not gone on moving all the time: keys stay here")
	}
	return sent
}

// sendKeys sends the keys and notes which have arrived. The connection may be one that the other has closed long ago; then another one is
// tried, for it does no harm if a key arrives twice.
func (s *Server) sendKeys(m *migration, moving []*movingKey) error {
	var commands []byte
	for _, each := range moving {
		expiry := strconv.FormatInt(persistence.ExpiryMillis(each.tatNanos), 10)
		payload := string(persistence.AppendPayload(nil, each.tatNanos))
		words := []string{"RESTORE", each.name, expiry, payload, "ABSTTL"}
		if m.inCluster {
			words[0] = "RESTORE-ASKING"
		}
		if m.inCluster || m.replaces {
			words = append(words, "REPLACE")
		}
		commands = persistence.AppendCommand(commands, words)
	}
	for {
		t := s.targets.take(m)
		isKept := t != nil
		if !isKept {
			dialed, err := s.dialTarget(m)
			if err != nil {
				return err
			}
			t = dialed
		}
		broken, err := t.send(m, commands, moving)
		if !broken {
			s.targets.giveBack(m, t)
			return err
		}
		_ = t.Close()
		if !isKept {
			return err
		}
	}
}

// send writes the commands and reads the replies. The connection is useless afterwards if it is broken.
func (t *targetConn) send(m *migration, commands []byte, moving []*movingKey) (broken bool, err error) {
	if err := t.SetDeadline(time.Now().Add(m.timeout)); err != nil {
		return true, errMigrateWrite
	}
	if _, err := t.Write(commands); err != nil {
		return true, errMigrateWrite
	}
	for _, each := range moving {
		reply, readErr := t.in.ReadString('\n')
		if readErr != nil {
			return true, errMigrateRead
		}
		if each.arrived = strings.HasPrefix(reply, "+"); !each.arrived && err == nil {
			err = targetError(strings.TrimSpace(strings.TrimPrefix(reply, "-")))
		}
	}
	return false, err
}

// dialTarget connects to the migration's target.
func (s *Server) dialTarget(m *migration) (*targetConn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), m.timeout)
	defer cancel()
	conn, err := s.dialChecked(ctx, m.address, m.node(), s.config().TLSCluster)
	if err != nil {
		return nil, dialError(err)
	}
	fresh := &targetConn{Conn: conn, in: bufio.NewReader(conn)}
	if err = conn.SetDeadline(time.Now().Add(m.timeout)); err == nil {
		err = peer.LogIn(conn, fresh.in, m.user, m.pass)
	}
	if err == nil && m.db != 0 {
		_, err = peer.Exchange(conn, fresh.in, "SELECT", strconv.Itoa(m.db))
	}
	if err == nil {
		return fresh, nil
	}
	_ = conn.Close()
	return nil, dialError(err)
}

// dialError returns MIGRATE's reply for a connection that could not be set up.
func dialError(err error) error {
	if errors.Is(err, topology.ErrWrongNode) {
		return argv.ReplyError("ERR The target is not the other end of the slot's move: " + err.Error())
	}
	if refused := peer.AnsweredError(""); errors.As(err, &refused) {
		return targetError(string(refused))
	}
	return errMigrateDial
}

func targetError(reply string) error {
	return argv.ReplyError("ERR Target instance replied with error: " + reply)
}

// vacates reports whether this node has no keys of a slot any more, nor any on their way. While the slot moves, none are born.
func (s *Server) vacates(number int) (empty bool) {
	if s.loading.active.Load() {
		return false
	}
	s.onShard(s.loops[s.shards.OfSlot(number)], func(l *loop) {
		l.shard.Engine().Advance(l.now)
		empty = true
		s.shards.EachInSlot(number, func([]byte, int64) bool {
			empty = false
			return false
		})
	})
	return empty
}

// isOpen reports whether a key's slot is on its way from or to this node.
func (l *loop) isOpen(key []byte) bool {
	number := keyspace.SlotOfHash(l.server.shards.Hash(key))
	_, leaves := l.view.Leaves(number)
	return leaves
}
