package migrate

import (
	"bufio"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/server/internal/peer"
	"github.com/cellserver/cellserver/shard"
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
func (g *Migrator) migrate(m *Migration) (found int, err error) {
	index := g.Shards.OfSlot(slot.Of(m.keys[0]))
	var moving []*movingKey
	if closed := g.OnShard(index, func(of *shard.Shard, now int64) { moving = g.depart(of, now, m) }); closed != nil {
		return 0, closed
	}
	if len(moving) == 0 {
		return 0, nil
	}
	err = g.sendKeys(m, moving)
	if closed := g.OnShard(index, func(of *shard.Shard, now int64) { err = g.settle(of, now, m, moving, err) }); closed != nil {
		return 0, closed
	}
	return len(moving), err
}

// depart marks those keys that are here. Another MIGRATE may have sent some of them already: those are left to that.
func (g *Migrator) depart(of *shard.Shard, now int64, m *Migration) (moving []*movingKey) {
	view, number := g.View(), slot.Of(m.keys[0])
	m.move, _ = view.Leaves(number)
	m.peer = m.move.To
	if owner := view.Owner(number); owner != nil && owner != view.Self {
		m.peer = owner.ID
	}
	of.Engine().Advance(now)
	for _, each := range m.keys {
		if isMoving, _ := g.transit.has([][]byte{each}, now); isMoving {
			continue
		}
		if tatNanos, live := of.Engine().Get(g.Shards.Key(0, each)); live {
			g.transit.begin(each, now)
			moving = append(moving, &movingKey{name: string(each), tatNanos: tatNanos})
		}
	}
	return moving
}

// settle deletes the keys that have arrived, and lets commands on all go on. Keys stay if nobody will look for them where they have arrived,
// because the slot has stopped moving or moves elsewhere, and if only this node's master may delete them. And a key stays that has changed:
// this node was a replica in between, and the copy lacks what its master has decided.
func (g *Migrator) settle(of *shard.Shard, now int64, m *Migration, moving []*movingKey, sent error) error {
	e := of.Engine()
	move, leaves := g.View().Leaves(slot.Of(m.keys[0]))
	goesOn, stay := leaves && move == m.move, false
	for _, each := range moving {
		key := g.Shards.Key(0, []byte(each.name))
		tatNanos, live := e.Get(key)
		switch hasChanged := live && tatNanos != each.tatNanos; {
		case !goesOn || hasChanged:
			stay = true
		case each.arrived && !m.copies:
			e.Delete(key)
		}
		g.transit.end(each.name)
	}
	of.HandOver(now)
	if err := g.CommitAOF(); err != nil { // before calls are redirected: a restart must not restore the keys
		return err
	}
	if sent == nil && stay {
		return argv.ReplyError("ERR The slot has not gone on moving all the time: keys stay here")
	}
	return sent
}

// sendKeys sends the keys and notes which have arrived. The connection may be one that the other has closed long ago; then another one is
// tried, for it does no harm if a key arrives twice.
func (g *Migrator) sendKeys(m *Migration, moving []*movingKey) error {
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
		t := g.targets.take(m)
		isKept := t != nil
		if !isKept {
			dialed, err := g.dialTarget(m)
			if err != nil {
				return err
			}
			t = dialed
		}
		broken, err := t.send(m, commands, moving)
		if !broken {
			g.targets.giveBack(m, t)
			return err
		}
		_ = t.Close()
		if !isKept {
			return err
		}
	}
}

// send writes the commands and reads the replies. The connection is useless afterwards if it is broken.
func (t *targetConn) send(m *Migration, commands []byte, moving []*movingKey) (broken bool, err error) {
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
func (g *Migrator) dialTarget(m *Migration) (*targetConn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), m.timeout)
	defer cancel()
	conn, err := g.Dial(ctx, m.address, m.node())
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
