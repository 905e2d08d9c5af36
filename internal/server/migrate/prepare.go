package migrate

import (
	"math"
	"net"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/resp"
)

// migrateTimeout is how long a target may take to answer if MIGRATE says 0 or less, as in Redis.
const migrateTimeout = time.Second

// maxTimeoutMillis is the longest timeout that a time.Duration holds: 292 years.
const maxTimeoutMillis = int64(math.MaxInt64 / time.Millisecond)

// Prepare reads the words of MIGRATE, sent by a client in database db, and checks them against the map
// by which its loop goes; view is nil outside a cluster.
func (g *Migrator) Prepare(args [][]byte, db int, view *cluster.View) (*Migration, error) {
	m, err := parseMigrate(args)
	if err != nil {
		return nil, err
	}
	m.from, m.inCluster = db, view != nil
	return m, g.mayMigrate(m, view)
}

func parseMigrate(args [][]byte) (*Migration, error) {
	db, isDB := resp.ParseRedisInt(args[4])
	timeout, isTimeout := resp.ParseRedisInt(args[5])
	m := &Migration{address: net.JoinHostPort(string(args[1]), string(args[2])), timeout: time.Duration(min(timeout, maxTimeoutMillis)) * time.Millisecond,
		db: int(db), keys: argv.CloneWords(args[3:4])}
	switch {
	case !isDB || !isTimeout:
		return nil, argv.ErrNotInteger
	case timeout <= 0:
		m.timeout = migrateTimeout
	}
	for options := args[6:]; len(options) > 0; {
		used := 1
		switch option := options[0]; {
		case argv.Is(option, "COPY"):
			m.copies = true
		case argv.Is(option, "REPLACE"):
			m.replaces = true
		case argv.Is(option, "AUTH") && len(options) > 1:
			m.pass, used = string(options[1]), 2
		case argv.Is(option, "AUTH2") && len(options) > 2:
			m.user, m.pass, used = string(options[1]), string(options[2]), 3
		case argv.Is(option, "KEYS") && len(args[3]) > 0:
			return nil, argv.ReplyError("ERR When using MIGRATE KEYS option, the key argument must be set to the empty string")
		case argv.Is(option, "KEYS"):
			m.keys, used = argv.CloneWords(options[1:]), len(options)
		default:
			return nil, argv.ErrSyntax
		}
		options = options[used:]
	}
	return m, nil
}

// mayMigrate returns an error unless all keys can be sent. At a node of a cluster they must be of one slot, which moves.
func (g *Migrator) mayMigrate(m *Migration, view *cluster.View) error {
	if m.inCluster && m.db != 0 {
		return argv.ReplyError("ERR A node of a cluster has only database 0")
	}
	for _, key := range m.keys {
		switch {
		case len(key) > keyspace.MaxKeyBytes:
			return argv.ErrKeyTooLong
		case !m.inCluster:
		case !g.isOpen(view, key) || slot.Of(key) != slot.Of(m.keys[0]):
			return argv.ReplyError("ERR Slot " + strconv.Itoa(slot.Of(key)) + " does not move: say CLUSTER SETSLOT MIGRATING first")
		}
	}
	return nil
}

// isOpen reports whether a key's slot is on its way from or to this node.
func (g *Migrator) isOpen(view *cluster.View, key []byte) bool {
	number := keyspace.SlotOfHash(g.Shards.Hash(key))
	_, leaves := view.Leaves(number)
	return leaves
}
