package migrate

import (
	"bufio"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file has the connections by which MIGRATE reaches other servers.

// A Migration is the work of one MIGRATE.
type Migration struct {
	address    string
	user, pass string // no password: the connection does not authenticate
	timeout    time.Duration
	from, db   int  // the databases here and there
	copies     bool // the keys stay here as well
	replaces   bool // what the other has by the same names
	inCluster  bool // the other is to decide on the keys as soon as it has them
	keys       [][]byte
	move       cluster.Move // of their slot, when they were sent
	peer       string       // in a cluster, the ID of the node at the other end of that move
}

// targets are connections to other servers, kept for the next MIGRATE: there are many of them, one after the other.
type targets struct {
	mu   sync.Mutex
	idle map[string]*targetConn // by Migration.target
}

type targetConn struct {
	net.Conn
	in     *bufio.Reader
	expiry *time.Timer // closes it when it is idle for too long
}

// targetLasts is how long an idle connection is kept, as in Redis.
const targetLasts = 10 * time.Second

// IsEmpty reports whether the command has named no key.
func (m *Migration) IsEmpty() bool { return len(m.keys) == 0 }

// target names a server, a database, and who the connection is.
func (m *Migration) target() string {
	return fmt.Sprintf("%s\x00%d\x00%s\x00%s\x00%s", m.address, m.db, m.user, m.pass, m.peer)
}

// node returns the node that has to answer at the address, or nil outside a cluster.
func (m *Migration) node() *cluster.Node {
	if !m.inCluster {
		return nil
	}
	host, text, _ := net.SplitHostPort(m.address)
	port, _ := strconv.Atoi(text) // dialing port 0 fails
	return &cluster.Node{ID: m.peer, Host: host, Port: port, TLSPort: port}
}

// len returns the number of idle connections.
func (t *targets) len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.idle)
}

// take returns an idle connection to the migration's target, or nil.
func (t *targets) take(m *Migration) *targetConn {
	t.mu.Lock()
	defer t.mu.Unlock()
	kept := t.idle[m.target()]
	delete(t.idle, m.target())
	if kept != nil {
		kept.expiry.Stop()
	}
	return kept
}

// giveBack keeps a connection for a while.
func (t *targets) giveBack(m *Migration, conn *targetConn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.idle == nil {
		t.idle = make(map[string]*targetConn)
	}
	if before := t.idle[m.target()]; before != nil {
		_ = before.Close()
	}
	t.idle[m.target()] = conn
	conn.expiry = time.AfterFunc(targetLasts, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.idle[m.target()] == conn { // nobody has just taken it
			delete(t.idle, m.target())
			_ = conn.Close()
		}
	})
}
