package migrate

import (
	"strconv"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/shard"
)

// This file moves keys to another server, for MIGRATE outside of clusters.
//
// Calls on the keys go on meanwhile. A key that has changed by the time the other server has it stays, and is sent again: so no call is
// forgotten, and none waits for the network.

// maxSends is how often a key may be sent. Only one that is called thousands of times a second ever comes near it.
const maxSends = 100

// export moves the keys, and returns how many there were.
func (g *Migrator) export(m *Migration) (found int, err error) {
	var left []shard.Entry
	for _, name := range m.keys {
		left = append(left, shard.Entry{Key: g.Shards.Key(m.from, name)})
	}
	for sends := 0; len(left) > 0 && err == nil; sends++ {
		if sends == maxSends {
			return found, argv.ReplyError("ERR " + strconv.Itoa(len(left)) + " keys change all the time: they stay here")
		}
		var moving []*movingKey
		if err := g.ChangeKeys(left, func(e *engine.Engine, each *shard.Entry) error {
			if tatNanos, live := e.Get(each.Key); live {
				moving = append(moving, &movingKey{name: string(each.Key.Bytes), tatNanos: tatNanos})
			}
			return nil
		}); err != nil || len(moving) == 0 {
			return found, err
		}
		found = max(found, len(moving))
		err = g.sendKeys(m, moving)
		if m.copies {
			return found, err
		}
		var arrived []shard.Entry
		for _, each := range moving {
			if each.arrived {
				arrived = append(arrived, shard.Entry{Key: g.Shards.Key(m.from, []byte(each.name)), TATNanos: each.tatNanos})
			}
		}
		left, m.replaces = nil, true // what the other has now of these keys came from here
		if err := g.ChangeKeys(arrived, func(e *engine.Engine, each *shard.Entry) error {
			if tatNanos, live := e.Get(each.Key); live && tatNanos != each.TATNanos {
				left = append(left, *each)
			} else {
				e.Delete(each.Key)
			}
			return nil
		}); err != nil {
			return found, err
		}
	}
	return found, err
}
