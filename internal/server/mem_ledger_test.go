package server

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/script"
	"github.com/cellserver/cellserver/internal/testutil/memledger"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestFullServerKeepsLedger: under the default policy, each long limit's usage is the sum of its acknowledged calls, after any
// order of floods, growth, restarts, failovers, changes of the settings and ends of a month. Package memledger lists its other checks.
func TestFullServerKeepsLedger(t *testing.T) {
	parallel(t)
	first := testenv.Seed()
	if fixed, err := strconv.ParseUint(os.Getenv("CELLSERVER_LEDGER_SEED"), 10, 64); err == nil {
		first = fixed
	}
	for i := range testenv.Sizes[uint64](1, 4, 40) {
		t.Run(fmt.Sprint("seed=", first+i), func(t *testing.T) {
			w := newLedgerWorld(t, first+i)
			for range testenv.Sizes(1, 2, 3) {
				for _, step := range w.random.Perm(len(ledgerSteps)) {
					w.take(step)
				}
			}
			if l := w.ledger; l.Acknowledged < 1000 || l.Limited < 10 || l.Refused < 100 {
				t.Errorf("%d calls were acknowledged, %d limited and %d refused: too few for a test", l.Acknowledged, l.Limited, l.Refused)
			}
		})
	}
}

var ledgerSteps = []struct {
	name string
	take func(*ledgerWorld)
}{
	{"a flood of short keys", (*ledgerWorld).floodShort},
	{"a flood of long keys", (*ledgerWorld).floodLong},
	{"a flood of long keys", (*ledgerWorld).floodLong},
	{"growth in place", func(w *ledgerWorld) { w.ledger.Call(ledgerKeys) }},
	{"KEYS", func(w *ledgerWorld) { dial(w.t, w.master).do("KEYS", "*") }},
	{"a restart from the AOF", func(w *ledgerWorld) { w.restart(true) }},
	{"a restart from a snapshot", func(w *ledgerWorld) { w.restart(false) }},
	{"a failover", (*ledgerWorld).failOver},
	{"less memory", func(w *ledgerWorld) { w.setRoom(ledgerRoom / int64(2+w.random.IntN(3))) }},
	{"more memory", (*ledgerWorld).addMemory},
	{"another policy and back", (*ledgerWorld).visitOtherPolicy},
	{"the end of the month", (*ledgerWorld).endMonth},
}

const (
	ledgerRoom      = 512 << 10 // bytes for keys, at first
	ledgerNameBytes = 500
	ledgerKeys      = ledgerRoom / ledgerNameBytes // more than fit into that
)

// A ledgerWorld is a master, and the ledger of its calls. Its time stands in the last hour of a day.
type ledgerWorld struct {
	t         *testing.T
	random    *rand.Rand
	ledger    *memledger.Ledger
	master    *Server
	admin     *client
	now       time.Time
	policies  string // the file
	mostBytes int64  // the highest maxmemory so far, or what the keys took without one
}

func newLedgerWorld(t *testing.T, seed uint64) *ledgerWorld {
	w := &ledgerWorld{
		t: t, random: rand.New(rand.NewPCG(seed, 1)), policies: filepath.Join(t.TempDir(), "policies.conf"),
		now: time.Date(time.Now().Year()+1, time.January, 10, 23, 5, 0, 0, time.UTC),
	}
	if err := os.WriteFile(w.policies, []byte(memledger.Policies), 0o600); err != nil {
		t.Fatal(err)
	}
	w.master = w.start(withLog("no", func(c *Config) { c.Shards = 3 }))
	w.admin = dial(t, w.master)
	w.ledger = memledger.New(t, respclient.New(dial(t, w.master).Conn), memledger.Options{Seed: seed, NameBytes: ledgerNameBytes, Now: w.now})
	w.setRoom(ledgerRoom)
	w.ledger.Open(5)
	return w
}

func (w *ledgerWorld) start(configure func(*Config)) *Server {
	s := startFrozenServer(w.t, w.now, func(c *Config) {
		configure(c)
		c.PolicyFile, c.LogLevel = w.policies, "warning" // each assignment is a notice
	})
	s.scripts.SetLimits(script.Options{}) // they would go by the heap of all tests
	return s
}

func (w *ledgerWorld) use(master *Server) {
	w.master, w.admin = master, dial(w.t, master)
	w.ledger.Use(respclient.New(dial(w.t, master).Conn))
}

// take follows a step with a flood that evicts whatever the step has left unprotected, and with calls of all kinds.
func (w *ledgerWorld) take(step int) {
	w.t.Logf("%s, with %d shards and %d of %d bytes used",
		ledgerSteps[step].name, w.master.config().Shards, w.master.maxmemory.UsedBytes(), w.master.config().MaxMemoryBytes)
	ledgerSteps[step].take(w)
	// A call would mark its key anew, so the flood comes first.
	w.floodShort()
	w.ledger.Open(1)
	w.ledger.Call(100)
	w.ledger.Verify()
	// Short keys get 1/32 beyond what cannot be evicted. The rest is for clients, blocks and settlements.
	bound := w.mostBytes + w.mostBytes/32 + ledgerRoom/2
	eventually(w.t, fmt.Sprint("at most ", bound, " bytes are used"), func() bool { return w.master.maxmemory.UsedBytes() <= bound })
}

func (w *ledgerWorld) floodShort() { w.ledger.FloodShort(ledgerKeys / 2) }

func (w *ledgerWorld) floodLong() { w.ledger.FloodLong(int(w.mostBytes / 50)) }

func (w *ledgerWorld) setRoom(bytes int64) { w.setMaxMemory(startupBytes + bytes) }

func (w *ledgerWorld) setMaxMemory(bytes int64) {
	w.admin.expect(fmt.Sprint("CONFIG SET maxmemory ", bytes), "OK")
	w.mostBytes = max(w.mostBytes, bytes)
}

// addMemory ends the refusals at once.
func (w *ledgerWorld) addMemory() {
	w.setMaxMemory(w.master.maxmemory.UsedBytes()*16/15 + ledgerRoom/3)
	before := w.ledger.Refused
	if w.ledger.Open(1); w.ledger.Refused != before {
		w.t.Fatalf("%d new callers were refused, although there is room", w.ledger.Refused-before)
	}
}

// restart also picks another number of shards.
func (w *ledgerWorld) restart(hasAOF bool) {
	w.admin.expect("CONFIG SET appendonly "+map[bool]string{true: "yes", false: "no"}[hasAOF], "OK")
	if hasAOF {
		eventually(w.t, "the AOF is written", func() bool {
			return field(w.admin, "persistence", "aof_rewrite_in_progress")+field(w.admin, "persistence", "aof_rewrite_scheduled") == "00"
		})
		w.ledger.Call(100)
		w.floodLong()
	} else {
		w.admin.expect("SAVE", "OK")
	}
	stopServer(w.t, w.master)
	settings := w.master.config()
	w.use(w.start(func(c *Config) {
		*c = *settings
		c.Shards = 1 + w.random.IntN(4)
	}))
}

// failOver promotes a replica that has got some keys in a full resync, and others in the stream.
func (w *ledgerWorld) failOver() {
	replica := w.start(withLog("no", func(c *Config) {
		c.Shards, c.MaxMemoryBytes = 1+w.random.IntN(4), w.master.config().MaxMemoryBytes
	}))
	w.admin.expect("CONFIG SET repl-diskless-sync-delay 0", "OK")
	follows(w.t, replica, testenv.Address(w.master.config().Port))
	w.ledger.Call(100)
	w.floodLong()
	w.ledger.Open(2)
	w.floodShort()
	c := dial(w.t, replica)
	caughtUp(w.t, w.admin, c)
	w.ledger.VerifyAt(respclient.New(c.Conn))
	c.expect("REPLICAOF NO ONE", "OK")
	stopServer(w.t, w.master)
	w.use(replica)
}

// visitOtherPolicy writes keys while they are not told apart as short or long. Nothing is evicted meanwhile.
func (w *ledgerWorld) visitOtherPolicy() {
	settings := w.master.config()
	other := []string{"volatile-ttl", "allkeys-lru", "allkeys-random", "noeviction"}[w.random.IntN(4)]
	w.admin.expect("CONFIG SET maxmemory 1gb", "OK")
	w.admin.expect("CONFIG SET maxmemory-policy "+other, "OK")
	w.ledger.Open(1)
	w.ledger.Call(100)
	w.mostBytes = max(w.mostBytes, w.master.maxmemory.UsedBytes())
	w.admin.expect("CONFIG SET maxmemory-policy "+settings.MaxMemoryPolicy, "OK")
	w.setMaxMemory(settings.MaxMemoryBytes)
}

// endMonth floods the month's last hour, in which every budget has less time left than the flood's keys.
func (w *ledgerWorld) endMonth() {
	skipTo := func(day int) {
		w.now = time.Date(w.now.Year(), w.now.Month()+1, day, 23, 5, 0, 0, time.UTC)
		setTime(w.master, w.now)
		w.ledger.SkipTo(w.now)
	}
	skipTo(0)
	w.floodShort()
	w.ledger.Open(1)
	w.ledger.Call(ledgerKeys / 2)
	w.floodShort()
	if w.random.IntN(2) == 0 {
		w.restart(w.random.IntN(2) == 0)
	}
	w.floodShort()
	w.ledger.Verify()
	skipTo(3)
}
