package server

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/server/maxmemory"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestEvictionAgainstModel: under maxmemory, random commands leave what they would leave without it, except for the keys whose eviction
// is counted and told to the sinks of the shard, such as the log. A transaction fails if one of its watched keys was evicted.
func TestEvictionAgainstModel(t *testing.T) {
	parallel(t)
	steps := testenv.Size[uint64](6_000, 10_000)
	for seed, policy := range []string{"volatile-ttl", "allkeys-random", "allkeys-lru"}[:testenv.Sizes(1, 3, 3)] {
		m := newEvictionModel(t, policy, uint64(seed))
		for step := range steps {
			m.change()
			if step%30 == 0 {
				m.watchOrExec()
			}
			if step%100 == 0 {
				m.compare()
			}
		}
		m.compare()
		if m.evictions < steps/100 || m.executed == 0 || m.aborted == 0 {
			t.Errorf("%s: %d evictions, %d transactions and %d that failed: too few for a test", policy, m.evictions, m.executed, m.aborted)
		}
	}
}

// An evictionModel makes random changes to a server of one shard, and keeps what must be there. It is a sink of the shard.
type evictionModel struct {
	stage
	random     *rand.Rand
	client     *conn
	watcher    *conn
	keys       map[string]int64 // their TATs, by the commands and the evictions
	told       map[string]int64 // by the effects alone
	evictedNow map[string]bool  // since the last command began
	evictions  uint64
	watched    map[string]bool // nil: none are
	isTouched  bool            // one of the watched keys was changed
	wasTouched bool            // and before the transaction ran
	executed   int
	aborted    int
}

// roomForModel is how many bytes there are for keys: a quarter of them fits.
const roomForModel = 50 << 10

// marker is the key that the watcher's transactions set.
const marker = "marker"

func newEvictionModel(t *testing.T, policy string, seed uint64) *evictionModel {
	m := &evictionModel{
		stage: newStage(t), random: rand.New(rand.NewPCG(seed, 0)), keys: make(map[string]int64), told: make(map[string]int64),
	}
	m.client, _ = m.join()
	m.watcher, _ = m.join()
	m.shard.Engine().Attach(m)
	bounded := m.server.config().Clone()
	bounded.MaxMemoryBytes, bounded.MaxMemoryPolicy = m.server.maxmemory.UsedBytes()+roomForModel, policy
	m.server.settings.Store(bounded)
	m.shard.Engine().KeepLongLimits(maxmemory.KeepsLongLimits(bounded))
	return m
}

// Set is part of engine.Effects.
func (m *evictionModel) Set(_ int, _ uint64, key []byte, tatNanos int64) {
	if string(key) == marker {
		m.wasTouched = m.isTouched
	}
	m.told[string(key)] = tatNanos
	m.isTouched = m.isTouched || m.watched[string(key)]
}

// SetString is part of engine.Effects. The model has only TATs.
func (m *evictionModel) SetString(int, uint64, []byte, []byte, int64) { panic("not used") }

// Delete is part of engine.Effects.
func (m *evictionModel) Delete(_ int, _ uint64, key []byte) {
	delete(m.told, string(key))
	m.isTouched = m.isTouched || m.watched[string(key)]
	if evictions := m.shard.Engine().Stats().Evicted; evictions > m.evictions {
		m.evictions = evictions
		m.evictedNow[string(key)] = true
	}
}

// Flush is part of engine.Effects.
func (m *evictionModel) Flush(int) {
	for key := range m.told {
		m.isTouched = m.isTouched || m.watched[key]
	}
	clear(m.told)
}

// Swap is part of engine.Effects. The model has one database.
func (m *evictionModel) Swap(int, int) { panic("not used") }

// run has a client run commands, which leave these keys, with 0 for one that is deleted.
func (m *evictionModel) run(c *conn, leaves map[string]int64, words ...string) string {
	m.evictedNow = make(map[string]bool)
	reply := m.ask(c, words...)
	maps.Copy(m.keys, leaves)
	maps.DeleteFunc(m.keys, func(key string, tatNanos int64) bool {
		_, isThere := m.told[key] // it may have been evicted first and then set
		return tatNanos == 0 || m.evictedNow[key] && !isThere
	})
	return reply
}

func (m *evictionModel) change() {
	a, b := m.randomKey(), m.randomKey()
	tat := time.Now().UnixNano() + int64(time.Hour) + m.random.Int64N(int64(time.Hour))
	value := strconv.FormatInt(tat, 10)
	switch n := m.random.IntN(1000); {
	case n == 0:
		clear(m.keys)
		m.run(m.client, nil, "FLUSHALL")
	case n < 100:
		m.run(m.client, map[string]int64{a: 0, b: 0}, "DEL", a, b)
	case n < 200:
		m.run(m.client, map[string]int64{a: tat, b: tat}, "MSET", a, value, b, value)
	case n < 300 && a != b:
		script := "redis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[2], ARGV[1])"
		m.run(m.client, map[string]int64{a: 0, b: tat}, "EVAL", script, "2", a, b, value)
	default:
		m.run(m.client, map[string]int64{a: tat}, "SET", a, value)
	}
}

// randomKey returns one of the model's keys.
func (m *evictionModel) randomKey() string { return fmt.Sprintf("key:%028d", m.random.IntN(4000)) }

// watchOrExec has the watcher watch some keys that exist, or else run a transaction, which must fail if one of them was changed since.
func (m *evictionModel) watchOrExec() {
	if m.watched == nil {
		watched, words := make(map[string]bool), []string{"WATCH"}
		for key := range m.keys {
			watched[key] = true
			if words = append(words, key); len(watched) == 5 {
				break
			}
		}
		m.run(m.watcher, nil, words...)
		if maps.DeleteFunc(m.evictedNow, func(key string, _ bool) bool { return !watched[key] }); len(m.evictedNow) > 0 {
			m.run(m.watcher, nil, "UNWATCH") // it is not known whether they went before or after WATCH
			return
		}
		m.watched, m.isTouched = watched, false
		return
	}
	tat := time.Now().Add(time.Hour).UnixNano()
	m.run(m.watcher, nil, "MULTI")
	m.run(m.watcher, nil, "SET", marker, strconv.FormatInt(tat, 10))
	switch reply := m.run(m.watcher, nil, "EXEC"); {
	case reply == "*-1\r\n" && m.isTouched:
		m.aborted++
	case reply == "*1\r\n+OK\r\n" && !m.wasTouched:
		m.executed++
		m.keys[marker] = tat
	default:
		m.t.Fatalf("EXEC gets %q; watched keys changed: %t", reply, m.isTouched)
	}
	m.watched = nil
}

// compare fails the test unless the shard holds the model's keys, and the effects say the same.
func (m *evictionModel) compare() {
	m.t.Helper()
	held := make(map[string]int64)
	enginetest.Each(m.shard.Engine(), 0, func(key []byte, v engine.Value) { held[string(key)] = v.TATNanos })
	if !maps.Equal(held, m.keys) || !maps.Equal(held, m.told) {
		m.t.Fatalf("the shard holds %d keys, by the commands there are %d, by the effects %d", len(held), len(m.keys), len(m.told))
	}
}

var _ engine.Effects = (*evictionModel)(nil)

// TestEvictionIsLogged: after a restart the evicted keys are still gone, and all others are there.
func TestEvictionIsLogged(t *testing.T) {
	parallel(t)
	eachShardCount(t, func(t *testing.T, shards int) {
		s := startServer(t, withLog("everysec", func(c *Config) {
			c.Shards, c.MaxMemoryPolicy, c.EnableDebugCommand = shards, "volatile-ttl", debugForAll
		}))
		c := dial(t, s)
		leaveRoom(t, s, c)
		keyBytes := testenv.Sizes(3000, 300, 300)
		keys, long := 2*roomForKeys/keyBytes, strings.Repeat("x", keyBytes)
		for i := range keys {
			c.do("CL.THROTTLE", fmt.Sprint(i, long), "15", "1", "3600")
		}
		c.run("CONFIG SET maxmemory 0")
		left, digest := c.run("DBSIZE"), c.run("DEBUG DIGEST")
		if n, err := strconv.Atoi(left); err != nil || n == 0 || n > keys*3/4 {
			t.Errorf("%d shards: %s of %d keys are left", shards, left, keys)
		}
		dialogue{{"DBSIZE", left}, {"DEBUG DIGEST", digest}}.run(t, dial(t, restart(t, s)))
	})
}
