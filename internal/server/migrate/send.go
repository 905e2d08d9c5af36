package migrate

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/resp"
)

// This file sends keys to the target, inside and outside a cluster.

// A movingKey is a key that was sent.
type movingKey struct {
	name    string
	value   engine.Value
	deleted bool // it was deleted here after it had been sent, so its copy is to go
	arrived bool
	refused bool // the target has answered with an error
}

func isSame(a, b engine.Value) bool {
	return a.TATNanos == b.TATNanos && a.ExpiryMillis == b.ExpiryMillis && bytes.Equal(a.Bytes, b.Bytes)
}

// command returns the words that make the target's key the same as this one. The expiry is absolute, as
// the times in a limit's value are.
func (k *movingKey) command(inCluster, replaces bool) []string {
	if k.deleted {
		return []string{"DEL", k.name}
	}
	expiry := "0"
	if k.value.ExpiryMillis != engine.NoExpiry {
		expiry = strconv.FormatInt(k.value.ExpiryMillis, 10)
	}
	words := []string{"RESTORE", k.name, expiry, string(persistence.AppendStringPayload(nil, k.value.AppendText(nil))), "ABSTTL"}
	if inCluster {
		words[0] = "RESTORE-ASKING"
	}
	if replaces {
		words = append(words, "REPLACE")
	}
	return words
}

// needsAsking reports whether ASKING must precede the key's command, as DEL has no form that implies it.
func (k *movingKey) needsAsking(m *Migration) bool { return k.deleted && m.inCluster }

// refusal returns MIGRATE's reply if the target has answered the key's command with an error.
func (k *movingKey) refusal(reply string) error {
	if !k.value.IsTAT() && persistence.IsNotTATReply(reply) {
		reply += " (the target keeps no strings: it has limits-only)"
	}
	return targetError(reply)
}

const (
	errMigrateDial  = argv.ReplyError("IOERR error or timeout connecting to the client")
	errMigrateWrite = argv.ReplyError("IOERR error or timeout writing to target instance")
	errMigrateRead  = argv.ReplyError("IOERR error or timeout reading from target instance")
)

// sendKeys sends the keys and notes which have arrived. The connection may be one that the other has
// closed long ago; then another one is tried. After a timeout or a reply none is, as in Redis: the
// other may have keys by then, and would refuse them as being there already.
func (g *Migrator) sendKeys(m *Migration, moving []*movingKey, replaces bool) error {
	var commands []byte
	for _, each := range moving {
		if each.needsAsking(m) {
			commands = resp.AppendCommand(commands, []string{"ASKING"})
		}
		commands = resp.AppendCommand(commands, each.command(m.inCluster, replaces))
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
		replies, err, broken := t.send(m, commands, moving)
		if broken == nil {
			g.targets.giveBack(m, t)
			return err
		}
		t.abort()
		if !isKept || replies > 0 || errors.Is(broken, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

// send writes the commands and reads the replies. It returns their number and MIGRATE's error. If the
// connection has failed, broken says how, and it is useless afterwards.
func (t *targetConn) send(m *Migration, commands []byte, moving []*movingKey) (replies int, err, broken error) {
	if broken = t.SetDeadline(time.Now().Add(m.timeout)); broken != nil {
		return 0, errMigrateWrite, broken
	}
	if _, broken = t.Write(commands); broken != nil {
		return 0, errMigrateWrite, broken
	}
	for i, each := range moving {
		reply, broken := resp.ReadReplyLine(t.in)
		if broken == nil && each.needsAsking(m) {
			reply, broken = resp.ReadReplyLine(t.in)
		}
		if broken != nil {
			return i, errMigrateRead, broken
		}
		each.arrived = strings.HasPrefix(reply, "+") || each.deleted && strings.HasPrefix(reply, ":")
		if each.refused = !each.arrived; each.refused && err == nil {
			err = each.refusal(strings.TrimSpace(strings.TrimPrefix(reply, "-")))
		}
	}
	return len(moving), err, nil
}

// abort closes the connection and drops what has not been delivered. The system would otherwise go on
// sending it, and an old copy of a string could replace the one that a later MIGRATE has sent.
func (t *targetConn) abort() {
	conn := t.Conn
	if wrapper, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = wrapper.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = conn.Close()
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
	if errors.Is(err, consensus.ErrWrongNode) {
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
