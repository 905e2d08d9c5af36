package server

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const floodPolicies = `
login  tries  5/15m log ban 1h
tokens month  1000000/month
api    hour   100/1h
search hour   100/1h sliding
anon   day    100/day
later  year   1000/year
multi  minute 60/1m
multi  hour   600/1h sliding
multi  month  6000/month
signup day    1/day ban 24h
`

const floodRoom = 1 << 20 // bytes for keys

// ledger has what a flood must not erase: the calls that leave it, and one that shows that it is there.
// The proof takes no token, so it does not change how the key stands. # is the caller's number.
var ledger = []struct{ name, calls, proof, reply string }{
	{"ban", "CL.CHECK banned# login 5; CL.CHECK banned# login 1", "CL.CHECK banned# login 0", "[2 *"},
	{"lockout", "CL.CHECK locked# login 5", "CL.CHECK locked# login 0", "[1 *"},
	{"budget", "CL.CHECK spent# tokens 1000000", "CL.CHECK spent# tokens 0", "[1 *"},
	{"half a budget", "CL.CHECK half# tokens 500000", "CL.USAGE half# tokens", usedAndReserved(500_000, 0)},
	{"a fifth of a budget", "CL.CHECK fifth# tokens 200000", "CL.USAGE fifth# tokens", usedAndReserved(200_000, 0)},
	{"bucket", "CL.CHECK busy# api 100", "CL.CHECK busy# api 0", "[1 *"},
	{"sliding counter", "CL.CHECK busy# search 100", "CL.CHECK busy# search 0", "[1 *"},
	{"open ticket", "CL.RESERVE r 3600000 runs# tokens 600000", "CL.USAGE runs# tokens", usedAndReserved(600_000, 600_000)},
	{"refund", "CL.CHECK paid# tokens 900000; CL.SETTLE r 3600000 0 paid# tokens -100",
		"CL.SETTLE r 3600000 0 paid# tokens -100; CL.USAGE paid# tokens", usedAndReserved(899_900, 0)},
	{"plain bucket", "CL.THROTTLE k:a# 4 5 900 5", "CL.PROBE k:a# 4 5 900", "[1 *"},
	{"plain half", "CL.THROTTLE k:b# 9 10 900 5", "CL.PROBE k:b# 9 10 900 6", "[1 *"},
	{"plain window", "CL.THROTTLE k:c# WINDOW 5 900 5", "CL.PROBE k:c# WINDOW 5 900", "[1 *"},
	{"plain log", "CL.THROTTLE k:d# LOG 5 900 5", "CL.PROBE k:d# LOG 5 900", "[1 *"},
	{"plain string", "SET k:e# 5 EX 900", "GET k:e#", `"5"`},
}

// A floodShape is what an outsider does with each name.
type floodShape struct {
	name, calls string
	bytes       int  // that a name takes, at least
	isSpent     bool // it spends its whole limit
}

var floodShapes = []floodShape{
	{"one call", "CL.CHECK f# anon 1", 45, false},
	{"three calls", "CL.CHECK f# anon 1; CL.CHECK f# anon 1; CL.CHECK f# anon 1", 45, false},
	{"refused calls", "CL.CHECK f# anon 1; CL.CHECK f# anon 100", 45, false},
	{"just under half", "CL.CHECK f# anon 49", 45, false},
	{"spent and refunded", "CL.CHECK f# anon 100; CL.CHARGE f# anon -99", 45, false},
	{"later end", "CL.CHECK f# later 1", 45, false},
	{"the budgets' limit", "CL.CHECK f# tokens 1000", 50, false},
	{"the lockouts' limit", "CL.CHECK f# login 2", 70, false},
	{"three limits", "CL.CHECK f# multi 1", 170, false},
	{"reservations", "CL.RESERVE r 86400000 f# tokens 1", 140, false},
	{"settlements", "CL.RESERVE r 60000 f# tokens 2; CL.SETTLE r 86400000 0 f# tokens 1", 90, false},
	{"one hash tag", "CL.THROTTLE {k}:f# 99 1 86400", 28, false},
	{"plain bucket", "CL.THROTTLE k:f# 99 100 86400", 25, false},
	{"plain sliding counter", "CL.THROTTLE k:g# SLIDING 100 86400 2", 55, false},
	{"long logs", "CL.THROTTLE k:h# LOG 1000 86400 400", 3200, false},
	{"long names", "CL.THROTTLE " + strings.Repeat("k", 2000) + "# 99 1 86400", 2000, false},
	{"counters", "SET k:i# 1 EX 600", 35, false},
	{"whole limits", "CL.CHECK f# anon 100", 45, true},
	{"whole plain limits", "CL.THROTTLE k:j# 0 1 86400", 25, true},
	{"one-time codes", "CL.THROTTLE otp:# 0 1 900", 25, true},
	{"bans", "CL.CHECK f# signup 1; CL.CHECK f# signup 1", 85, true},
}

// shortFloods are those whose keys end within an hour and have spent little, so that their loss fires no alert.
var shortFloods = []string{"plain bucket", "counters"}

// A floodRun is a server with a full ledger.
type floodRun struct {
	t     *testing.T
	s     *Server
	c     *client
	db    int // of the floods
	names int

	callers int // in each row of the ledger
}

func floodConfig(t *testing.T, shards int) func(*Config) {
	return policyFileWith(t, floodPolicies, func(c *Config) {
		c.Shards, c.MaxMemoryPolicy, c.LogFile = shards, "volatile-ttl", filepath.Join(t.TempDir(), "log")
	})
}

func startFloodRun(t *testing.T, configure func(*Config)) *floodRun {
	frozenTimes.Store(t, manualTime)
	r := &floodRun{t: t, callers: 60}
	r.use(startServer(t, configure))
	return r
}

// use goes on with a server, and leaves it floodRoom.
func (r *floodRun) use(s *Server) {
	r.s, r.c = s, dial(r.t, s)
	eventually(r.t, "memory is weighed", func() bool { return s.maxmemory.OtherBytes() > 0 })
	r.setRoom(floodRoom)
}

func (r *floodRun) setRoom(bytes int64) {
	r.c.expect(fmt.Sprint("CONFIG SET maxmemory ", r.s.maxmemory.UsedBytes()-r.s.maxmemory.EntryBytes()+bytes), "OK")
}

func (r *floodRun) fillLedger() {
	for _, row := range ledger {
		repeatCalls(r.t, r.c, 0, r.callers, strings.Split(row.calls, ";")...)
	}
}

// flood sends names that would fill the memory twice, of all shapes at once. A newcomer calls meanwhile.
func (r *floodRun) flood(shapes ...floodShape) {
	r.t.Helper()
	const rounds = 400
	r.c.expect(fmt.Sprint("SELECT ", r.db), "OK")
	newcomer, allowed, before := fmt.Sprint("new", r.names), 0, r.count("evicted_keys")
	for round := range rounds {
		for _, shape := range shapes {
			n := 1 + 2*floodRoom/rounds/len(shapes)/shape.bytes
			repeatCalls(r.t, r.c, r.names, r.names+n, strings.Split(shape.calls, ";")...)
			r.names += n
		}
		if round >= rounds*2/3 && strings.HasPrefix(r.c.run("CL.CHECK "+newcomer+" anon 1"), "[0 ") {
			allowed++
		}
	}
	r.c.expect("SELECT 0", "OK")
	r.awaitBound()
	if allowed != 100 || r.count("evicted_keys") == before {
		r.t.Errorf("%s: a newcomer got %d of 100 calls, and %d keys were evicted", shapes[0].name, allowed, r.count("evicted_keys")-before)
	}
}

// mostWhileWaiting returns how much a server may use while all the keys that it would evict are in use. The bound is that of
// docs/dev/decisions/0030-eviction-by-shares.md.
func mostWhileWaiting(maxMemory int64) int64 { return maxMemory + min(maxMemory/32, 8<<20) }

// awaitBound waits until the server has got within that bound by itself.
func (r *floodRun) awaitBound() {
	r.t.Helper()
	most := mostWhileWaiting(r.s.config().MaxMemoryBytes)
	eventually(r.t, fmt.Sprint("the server uses at most ", most, " bytes"), func() bool { return r.s.maxmemory.UsedBytes() <= most })
}

func (r *floodRun) count(name string) int {
	n, err := strconv.Atoi(field(r.c, "stats", name))
	if err != nil {
		r.t.Fatal(err)
	}
	return n
}

// losses returns how many callers each row of the ledger has lost.
func (r *floodRun) losses() map[string]int {
	lost := map[string]int{}
	for _, row := range ledger {
		for n := range r.callers {
			reply := ""
			for call := range strings.SplitSeq(strings.ReplaceAll(row.proof, "#", strconv.Itoa(n)), "; ") {
				reply = r.c.run(call)
			}
			if !fits(row.reply, reply) {
				lost[row.name]++
			}
		}
	}
	return lost
}

func (r *floodRun) wantLedger() {
	r.t.Helper()
	if lost := r.losses(); len(lost) > 0 {
		r.t.Errorf("callers were freed: %v", lost)
	}
}

func TestFloodPaysForItself(t *testing.T) {
	parallel(t)
	for i, shape := range floodShapes {
		for j, shards := range []int{1, 4} {
			t.Run(fmt.Sprint(shape.name, "/shards=", shards), func(t *testing.T) {
				if i != j*9 {
					testenv.SkipUnlessAll(t)
				}
				r := startFloodRun(t, floodConfig(t, shards))
				r.fillLedger()
				r.flood(shape)
				r.wantLedger()
				r.c.expect("CONFIG SET maxmemory 0", "OK") // or the reply to KEYS would evict more
				// The counters of the reservations may just fit beside their tickets.
				budgets, wantsNone := r.count("evicted_budgets"), slices.Contains(shortFloods, shape.name)
				if shape.name == "three limits" { // so may its months, without its short limits
					wantsNone = strings.Count(r.c.run("KEYS *:multi:month:*"), ":multi:month:") == r.names
				}
				if (budgets > 0) == wantsNone && shape.name != "reservations" {
					t.Errorf("evicted_budgets is %d", budgets)
				}
				if tickets := r.count("evicted_tickets"); (tickets > 0) != strings.Contains(shape.calls, "RESERVE") {
					t.Errorf("evicted_tickets is %d", tickets)
				}
			})
		}
	}
}

// handovers move the keys to another server. before fills them.
var handovers = map[string]func(r *floodRun, before func()) *Server{
	"snapshot": func(r *floodRun, before func()) *Server {
		before()
		r.c.expect("CONFIG SET maxmemory 0", "OK") // the next server starts with another heap
		return restart(r.t, r.s)
	},
	"AOF": func(r *floodRun, before func()) *Server {
		r.c.expect("CONFIG SET appendonly yes", "OK")
		eventually(r.t, "the AOF is on", func() bool {
			return field(r.c, "persistence", "aof_rewrite_in_progress")+field(r.c, "persistence", "aof_rewrite_scheduled") == "00"
		})
		before()
		r.c.expect("CONFIG SET maxmemory 0", "OK")
		return restart(r.t, r.s)
	},
	"stream": func(r *floodRun, before func()) *Server { return r.failOver(before) },
	"full resync": func(r *floodRun, before func()) *Server {
		before()
		return r.failOver(func() {})
	},
}

func (r *floodRun) failOver(meanwhile func()) *Server {
	replica := startServer(r.t, floodConfig(r.t, 5-len(r.s.loops)))
	follows(r.t, replica, address(r.s))
	meanwhile()
	c := dial(r.t, replica)
	caughtUp(r.t, r.c, c)
	c.expect("REPLICAOF NO ONE", "OK")
	return replica
}

// TestFloodsAroundAHandover: the next server tells the keys of an earlier flood from those that matter,
// although no caller comes back.
func TestFloodsAroundAHandover(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	light := slices.DeleteFunc(slices.Clone(floodShapes), func(s floodShape) bool { return s.isSpent })
	for name, handover := range handovers {
		for seed := range testenv.Size[uint64](1, 4) {
			t.Run(fmt.Sprint(name, "/seed=", seed), func(t *testing.T) {
				if name != "stream" {
					testenv.SkipUnlessAll(t)
				}
				random := rand.New(rand.NewPCG(seed, uint64(len(name))))
				draw := func(from []floodShape) floodShape { return from[random.IntN(len(from))] }
				r := startFloodRun(t, floodConfig(t, 1+3*random.IntN(2)))
				r.callers = 15 // with floods in all classes, the short rows must fit into a third of a sixteenth
				// By its name and expiry, this key looks more spent than the ledger's plain buckets.
				alike := floodShape{"alike", "CL.THROTTLE k:l# 99 1 3000", 25, false}
				r.use(handover(r, func() {
					r.fillLedger()
					r.flood(alike, draw(light))
				}))
				r.db = 3 * random.IntN(2)
				r.flood(draw(light), draw(light))
				r.flood(draw(floodShapes[len(light):]), draw(floodShapes), draw(floodShapes))
				r.wantLedger()
			})
		}
	}
}

// TestSpentKeysKeepTheirShare: budgets that take nearly half of the memory outlast any flood on another limit,
// even if all are on one shard.
func TestSpentKeysKeepTheirShare(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	for name, caller := range map[string]string{"spread": "c#", "one organisation": "{org}#"} {
		t.Run(name, func(t *testing.T) {
			r, budgets := startFloodRun(t, floodConfig(t, 4)), 0
			for ; r.s.maxmemory.EntryBytes() < floodRoom*2/5; budgets += 100 {
				repeatCalls(t, r.c, budgets, budgets+100, "CL.CHECK "+caller+" tokens 500000")
			}
			left := func() int { return strings.Count(r.c.run("KEYS *:tokens:*"), "cl:{") }
			r.flood(floodShape{"little", "CL.CHECK f# later 1", 45, false}, floodShape{"some", "CL.CHECK f# later 499", 45, false})
			r.flood(floodShape{"all", "CL.CHECK f# later 1000", 45, true})
			r.c.expect("CONFIG SET maxmemory 0", "OK") // the reply takes memory too
			if n := left(); n != budgets {
				t.Errorf("%d of %d budgets are left", n, budgets)
			}
		})
	}
}

// TestCheapestFloodIsLogged: to free anybody, a flood must fill the memory with keys of the same limit
// that have spent as much. That frees nobody else, and is logged.
func TestCheapestFloodIsLogged(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	r := startFloodRun(t, floodConfig(t, 1))
	r.fillLedger()
	setTime(r.s, manualTime.Add(time.Millisecond))
	r.flood(floodShape{"four tries", "CL.CHECK f# login 4", 85, true})
	r.wantLedger()
	r.flood(floodShape{"five tries", "CL.CHECK f# login 5", 95, true})
	if lost := r.losses(); len(lost) != 1 || lost["lockout"] == 0 {
		t.Errorf("freed: %v", lost)
	}
	wantInLog(t, r.s, `their callers start anew: limit "tries" of policy "login", with `)
}

func TestBannedCallerWhoKeepsCallingStaysBanned(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	r := startFloodRun(t, floodConfig(t, 2))
	repeatCalls(t, r.c, 0, 10, "CL.CHECK banned# signup 1", "CL.CHECK banned# signup 1")
	setTime(r.s, manualTime.Add(time.Minute)) // so that these bans end first
	for round := range 300 {
		repeatCalls(t, r.c, 100*round, 100*round+100, "CL.CHECK f# signup 1", "CL.CHECK f# signup 1")
		for caller := range 10 {
			expectReplies(t, r.c, fmt.Sprintf("CL.CHECK banned%d signup 1 => [2 *", caller))
		}
	}
	if last := field(r.c, "stats", "last_evicted_budget"); !strings.Contains(last, "signup") {
		t.Errorf("last_evicted_budget is %s", last)
	}
}

// TestLossIsReported: the limit that loses keys is named with its share, and a short limit's usage counts as a budget.
func TestLossIsReported(t *testing.T) {
	parallel(t)
	r := startFloodRun(t, floodConfig(t, 2))
	repeatCalls(t, r.c, 100_000, 110_000, "CL.THROTTLE shop365:login:# 4 5 900")
	repeatCalls(t, r.c, 100_000, 120_000, "CL.THROTTLE shop365:quota:# 99 100 900 20")
	r.awaitBound()
	keys, budgets, last := r.count("evicted_keys"), r.count("evicted_budgets"), field(r.c, "stats", "last_evicted_budget")
	if keys == 0 || budgets != keys || last != `keys named "shop365:quota:*"` {
		t.Errorf("%d keys and %d budgets were evicted, lately %s", keys, budgets, last)
	}
	r.c.expect("CONFIG SET maxmemory 0", "OK")
	all, _ := strconv.Atoi(r.c.run("DBSIZE"))
	if got, want := r.count("last_evicted_budget_perc"), 100*(all-10_000)/all; got < want-5 || got > want+5 {
		t.Errorf("the share is %d%%, want about %d%%", got, want)
	}
	wantInLog(t, r.s, `start anew: keys named "shop365:quota:*", with `)
}

// TestMonthlyBudgetsAtTheMonthsEnd: they are in a shorter class then, and keep what that class does.
func TestMonthlyBudgetsAtTheMonthsEnd(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	logins := floodShape{"logins", "CL.CHECK f# login 1", 70, false}
	daily := floodShape{"daily", "CL.THROTTLE d:# WINDOW 9 86400", 25, false}
	yearly := floodShape{"yearly", "CL.CHECK f# later 1", 45, false}
	for _, test := range []struct {
		left    time.Duration
		flood   floodShape
		percent int64
	}{
		{25 * time.Hour, logins, 80}, {25 * time.Hour, daily, 70},
		{23 * time.Hour, logins, 65}, {23 * time.Hour, daily, 40}, {23 * time.Hour, yearly, 16},
		{59 * time.Minute, logins, 40}, {59 * time.Minute, yearly, 4},
	} {
		t.Run(fmt.Sprint(test.left, " left/", test.flood.name), func(t *testing.T) {
			r, budgets := startFloodRun(t, floodConfig(t, 2)), 0
			for ; r.s.maxmemory.EntryBytes() < floodRoom*test.percent/100; budgets += 20 {
				repeatCalls(t, r.c, budgets, budgets+20, "CL.CHECK c# tokens 200000")
			}
			setTime(r.s, time.Date(2026, time.February, 1, 0, 0, 0, 0, time.UTC).Add(-test.left))
			r.flood(test.flood)
			r.c.expect("CONFIG SET maxmemory 0", "OK") // the reply takes memory too
			if n := strings.Count(r.c.run("KEYS *:tokens:*"), "cl:{"); n != budgets {
				t.Errorf("%d of %d budgets are left", n, budgets)
			}
		})
	}
}

// TestCopiesFitTheMastersMemory: a flood of strings has taken the place of many TATs.
func TestCopiesFitTheMastersMemory(t *testing.T) {
	parallel(t)
	for name, handover := range handovers {
		t.Run(name, func(t *testing.T) {
			if name != "AOF" {
				testenv.SkipUnlessAll(t)
			}
			r, own, long := startFloodRun(t, floodConfig(t, 1)), int64(0), strings.Repeat("x", 60)
			next := handover(r, func() {
				repeatCalls(t, r.c, 0, 12_000, "CL.CHECK #"+long+" tokens 5000")
				repeatCalls(t, r.c, 0, 2_000, "CL.CHECK #"+long+" login 2")
				own = max(floodRoom, r.s.maxmemory.EntryBytes())
			})
			if copied := next.maxmemory.EntryBytes(); copied > own*11/10 || copied < own*8/10 {
				t.Errorf("the copy takes %d bytes, and the master %d", copied, own)
			}
		})
	}
}
