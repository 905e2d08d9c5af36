package migrate

import (
	"strconv"
	"sync"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/shard"
)

// This file moves keys to another server, for MIGRATE outside of clusters.
//
// Calls on the keys go on meanwhile. A key that has changed by the time the other server has it stays, and is sent again: so no call is
// forgotten, and none waits for the network. If it has been deleted by then, so is its copy: or else a lock or a
// permit that was released would be held again.

// maxSends is how often a key may be sent. Only one that is called thousands of times a second ever comes near it.
const maxSends = 100

// export moves a batch of the named keys, and returns how many it has found and the names left.
func (g *Migrator) export(m *Migration, names [][]byte) (found int, rest [][]byte, err error) {
	var moving []*movingKey
	bytes := 0
	for rest = names; len(rest) > 0 && bytes < batchBytes; {
		some := rest[:min(len(rest), changedAtOnce)]
		rest = rest[len(some):]
		keys := make([]shard.KeyValue, len(some))
		for i, name := range some {
			keys[i].Key = g.Shards.Key(m.from, name)
		}
		if err := g.ChangeKeys(keys, func(e *engine.Engine, each *shard.KeyValue) error {
			if v, live := e.Value(each.Key); live {
				each.Value = v.Clone()
				moving = append(moving, &movingKey{name: string(each.Key.Bytes), value: each.Value})
				bytes += len(v.Bytes)
			}
			return nil
		}); err != nil {
			return 0, nil, err
		}
	}
	found = len(moving)
	for sends := 0; len(moving) > 0 && err == nil; sends++ {
		if sends == maxSends {
			return found, nil, argv.ReplyError("ERR " + strconv.Itoa(len(moving)) + " keys change all the time: they stay here")
		}
		err = g.sendKeys(m, moving, m.replaces || sends > 0) // what the other has of a key that is sent again came from here
		if m.copies {
			break
		}
		var closed error
		if moving, closed = g.deleteArrived(m, moving); closed != nil {
			return found, nil, closed
		}
	}
	return found, rest, err
}

// deleteArrived deletes the keys that the other has as they are here, and returns those that it has
// in an earlier state.
func (g *Migrator) deleteArrived(m *Migration, sent []*movingKey) (again []*movingKey, err error) {
	var arrived []shard.KeyValue
	for _, each := range sent {
		if each.arrived && !each.deleted {
			arrived = append(arrived, shard.KeyValue{Key: g.Shards.Key(m.from, []byte(each.name)), Value: each.value})
		}
	}
	err = g.ChangeKeys(arrived, func(e *engine.Engine, each *shard.KeyValue) error {
		name := string(each.Key.Bytes)
		switch v, live := e.Value(each.Key); {
		case live && isSame(v, each.Value):
			e.Delete(each.Key)
		case live:
			again = append(again, &movingKey{name: name, value: v.Clone()})
		case !hasExpired(each.Value, e.Now()) && !g.exports.isShared(m.from, name):
			again = append(again, &movingKey{name: name, deleted: true})
		}
		return nil
	})
	return again, err
}

func hasExpired(v engine.Value, nowNanos int64) bool {
	if v.IsTAT() {
		return v.TATNanos <= nowNanos
	}
	return v.ExpiryMillis < nowNanos/clock.NanosPerMilli
}

// exports has the keys that MIGRATEs are working on. If a key is named twice, by one of them or by two,
// its being gone may mean that it has been moved: then the copy is the only one, and must stay.
type exports struct {
	mu   sync.Mutex
	keys map[exportedKey]exportUse
}

type exportedKey struct {
	db   int
	name string
}

type exportUse struct {
	users    int
	isShared bool // there has been more than one at a time
}

// use adds a user to each key of a migration, or with -1 takes one away.
func (x *exports) use(m *Migration, users int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.keys == nil {
		x.keys = make(map[exportedKey]exportUse)
	}
	for _, name := range m.keys {
		key := exportedKey{m.from, string(name)}
		use := x.keys[key]
		if use.users += users; use.users == 0 {
			delete(x.keys, key)
		} else {
			x.keys[key] = exportUse{use.users, use.isShared || use.users > 1}
		}
	}
}

func (x *exports) isShared(db int, name string) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.keys[exportedKey{db, name}].isShared
}
