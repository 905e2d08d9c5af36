package migrate

import (
	"context"
	"net"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/shard"
)

// Options are what a migrator needs of a server.
type Options struct {
	Shards *shard.Set
	// View returns the map by which the loops go; nil outside a cluster.
	View func() *cluster.View
	// OnShard runs do between two passes of a shard's loop, with the store's time. It returns an
	// error if the server ends before.
	OnShard func(index int, do func(of *shard.Shard, now int64)) error
	// Dial connects to address. If node is not nil, only that node of the cluster may answer.
	Dial func(ctx context.Context, address string, node *cluster.Node) (net.Conn, error)
	// CommitAOF makes the changes so far as safe as those that a client has a reply for.
	CommitAOF func() error
}

// A Migrator moves the keys of one server. Any goroutine may use it, but a loop must not call Move or
// ChangeKeys, which wait for loops.
type Migrator struct {
	Options
	transit transit // keys that are on their way to another node
	exports exports // keys that are on their way to another server, outside a cluster
	targets targets // connections to other nodes, for them
}

// New returns a migrator with no key on its way.
func New(options Options) *Migrator { return &Migrator{Options: options} }

// batchBytes is how many bytes of values end a batch, which is copied and sent at once.
const batchBytes = 1 << 20

// Move moves the keys of a migration that is not empty, and returns how many there were. It moves them
// in batches, and begins none after an error.
func (g *Migrator) Move(m *Migration) (found int, err error) {
	moveBatch := g.export
	if m.inCluster {
		moveBatch = g.migrate
	} else if !m.copies {
		g.exports.use(m, 1)
		defer g.exports.use(m, -1)
	}
	for names := m.keys; len(names) > 0 && err == nil; {
		var n int
		n, names, err = moveBatch(m, names)
		found += n
	}
	return found, err
}

// InTransit reports whether one of the keys is on its way, and whether it takes long.
func (g *Migrator) InTransit(keys [][]byte, now int64) (moves, long bool) {
	return g.transit.has(keys, now)
}

// CachedSockets returns the number of idle connections to other servers.
func (g *Migrator) CachedSockets() int { return g.targets.len() }
