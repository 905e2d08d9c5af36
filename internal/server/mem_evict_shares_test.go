package server

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/keyspace"
)

// This file checks the guarantees of docs/dev/decisions/0030-eviction-by-shares.md after each step of a random sequence.

// A sharedLimit has callers who spend little, and others who spend much. # is the caller's number.
type sharedLimit struct {
	key, little, much string
	valueBytes        int
}

func policyLimit(policy, suffix string, much int) sharedLimit {
	call := "CL.CHECK c# " + policy
	return sharedLimit{"cl:{c#}:" + policy + suffix, call + " 1", fmt.Sprint(call, " ", much), 0}
}

func windowLimit(key string, seconds int) sharedLimit {
	call := fmt.Sprint("CL.THROTTLE ", key, " WINDOW 100 ", seconds)
	return sharedLimit{key, call + " 1", call + " 60", 0}
}

func counterLimit(key string, seconds int) sharedLimit {
	return sharedLimit{key, fmt.Sprint("SET ", key, " 1 EX ", seconds), fmt.Sprint("SET ", key, " 60 EX ", seconds), 8}
}

var sharedLimits = []sharedLimit{
	policyLimit("tokens", ":month:w/month", 600_000),
	policyLimit("later", ":year:w/year", 600),
	policyLimit("anon", ":day:w/day", 60),
	windowLimit("shop365:login:#", 900),
	windowLimit("shop365:quota:#", 3600),
	windowLimit("rl:{c#}:api:w/720h", 30*86400),
	windowLimit("rl:{c#}:export:w/24h", 86400),
	counterLimit("fails:#", 600),
	counterLimit("daily:#", 86400),
	counterLimit("weekly:#", 7*86400),
}

// classShares has each class's share of the memory for keys, and what the manual says that it keeps.
var classShares = [...]struct{ share, kept float64 }{{1.0 / 16, 0.04}, {3.0 / 16, 0.16}, {3.0 / 4, 0.70}}

// A cohort is callers of one limit who have made the same call at the same time.
type cohort struct {
	limit        int
	hasSpentMuch bool
	ends         time.Time
	keys         []string
}

const spareBytes = 6 // of free slots, for each key

type sharesRun struct {
	*floodRun
	random  *rand.Rand
	now     time.Time
	room    int64
	cohorts []*cohort
	story   []string
	tested  map[string]int // how often each guarantee has protected keys while others were evicted

	hasLostCaller *bool // A round can be too long a pause in a small limit, so all seeds together may lose one caller.
}

func TestEvictionKeepsItsGuarantees(t *testing.T) {
	parallel(t)
	tested, hasLostCaller := map[string]int{}, false
	for seed := range testenv.Sizes[uint64](2, 10, 100) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := &sharesRun{
				floodRun: startFloodRun(t, floodConfig(t, 1+int(seed%2)*3)), random: rand.New(rand.NewPCG(seed, 0)),
				now: manualTime, room: floodRoom, tested: tested, hasLostCaller: &hasLostCaller,
			}
			for range testenv.Sizes(16, 30, 30) {
				r.step()
				r.check()
			}
		})
	}
	if len(tested) != 3 && !t.Failed() {
		t.Errorf("not all three guarantees were put to the test: %v", tested)
	}
}

func (r *sharesRun) step() {
	switch n := r.random.IntN(16); {
	case n < 10:
		r.grow()
	case n < 12:
		// No pause leaves a key on the border of two classes, since a server that has loaded a snapshot can be seconds ahead.
		r.pass([]time.Duration{11 * time.Minute, 5 * time.Hour, 23*time.Hour + 30*time.Minute, 6*24*time.Hour + time.Minute}[r.random.IntN(4)])
	case n < 13:
		r.shrink()
	case n < 14:
		r.room = floodRoom + r.random.Int64N(floodRoom)
		r.tell("maxmemory leaves ", r.room)
		r.setRoom(r.room)
	default:
		name := []string{"snapshot", "full resync"}[r.random.IntN(2)]
		r.tell(name)
		r.use(handovers[name](r.floodRun, func() {}))
		r.setRoom(r.room)
	}
}

func (r *sharesRun) tell(what ...any) { r.story = append(r.story, fmt.Sprint(what...)) }

func (r *sharesRun) pass(d time.Duration) {
	r.tell(d, " pass")
	r.now = r.now.Add(d)
	frozenTimes.Store(r.t, r.now)
	setTime(r.s, r.now)
	r.cohorts = slices.DeleteFunc(r.cohorts, func(c *cohort) bool { return !c.ends.After(r.now) })
}

// shrink deletes half of a limit's keys.
func (r *sharesRun) shrink() {
	limit := r.random.IntN(len(sharedLimits))
	r.tell(sharedLimits[limit].key, " shrinks")
	for _, c := range r.cohorts {
		if c.limit == limit {
			for keys := range slices.Chunk(c.keys[len(c.keys)/2:], 100) {
				r.c.do(append([]string{"DEL"}, keys...)...)
			}
			c.keys = c.keys[:len(c.keys)/2]
		}
	}
}

// grow adds callers to some limits at once. Beside them, a new caller keeps calling on a window of the
// first, and must get just its limit.
func (r *sharesRun) grow() {
	const rounds = 150
	var cohorts []*cohort
	var callers []int // in each round
	for i := range 1 + r.random.IntN(3) {
		c := &cohort{limit: r.random.IntN(len(sharedLimits)), hasSpentMuch: r.random.IntN(3) == 0}
		cohorts, callers = append(cohorts, c), append(callers, 1+r.random.IntN(120>>(2*min(i, 1))))
		r.tell(rounds*callers[i], " callers of ", c.call())
	}
	newcomer, allowed := strings.ReplaceAll(sharedLimits[cohorts[0].limit].little, "#", r.newName()), 0
	newcomer = strings.TrimSuffix(newcomer, " 1") + " 2"
	hasLimitOf100 := strings.Contains(newcomer, " WINDOW ") || strings.Contains(newcomer, " anon ")
	for range rounds {
		for i, c := range cohorts {
			r.add(c, callers[i])
		}
		if hasLimitOf100 && strings.HasPrefix(r.c.run(newcomer), "[0 ") {
			allowed++
		}
	}
	if hasLimitOf100 && allowed != 50 {
		hasLostItsKeyOnce := allowed > 50 && allowed <= 100
		if !hasLostItsKeyOnce || !r.isSmall(sharedLimits[cohorts[0].limit]) || *r.hasLostCaller {
			r.fail("%d calls of %s were allowed, want 50", allowed, newcomer)
		}
		*r.hasLostCaller = true
	}
	r.cohorts = append(r.cohorts, cohorts...)
}

// isSmall reports whether a limit has so few keys that only a pause of 1/256 of the memory is safe in it.
func (r *sharesRun) isSmall(limit sharedLimit) bool {
	count := func(pattern string) int { return len(strings.Fields(r.c.run("KEYS " + pattern))) }
	return count(strings.ReplaceAll(limit.key, "#", "*")) < count("*")/16
}

func (c *cohort) call() string {
	if c.hasSpentMuch {
		return sharedLimits[c.limit].much
	}
	return sharedLimits[c.limit].little
}

// newName returns a caller's number. All have the same length.
func (r *sharesRun) newName() string {
	r.names++
	return strconv.Itoa(1_000_000 + r.names)
}

func (r *sharesRun) add(c *cohort, callers int) {
	var calls strings.Builder
	for range callers {
		name := r.newName()
		c.keys = append(c.keys, strings.ReplaceAll(sharedLimits[c.limit].key, "#", name))
		calls.WriteString(strings.ReplaceAll(c.call(), "#", name) + "\r\n")
		if len(c.keys) == 1 { // in a transaction, since the key may be evicted at once
			r.c.run("MULTI")
			r.c.run(strings.TrimSpace(calls.String()))
			r.c.run("PTTL " + c.keys[0])
			reply := strings.Fields(strings.TrimSuffix(r.c.run("EXEC"), "]"))
			millis, _ := strconv.Atoi(reply[len(reply)-1])
			if millis <= 0 {
				r.t.Fatalf("%s has no key %s: %v", c.call(), c.keys[0], reply)
			}
			c.ends, callers = r.now.Add(time.Duration(millis)*time.Millisecond), callers-1
			calls.Reset()
		}
	}
	for r.c.send(calls.String()); callers > 0; callers-- {
		if reply := r.c.reply(); strings.HasPrefix(reply, "-") {
			r.fail("%s: %s", c.call(), reply)
		}
	}
}

// A holding is what some keys would take if the last step had evicted none, and what they take.
type holding struct{ wanted, kept float64 }

func (h *holding) add(other holding) { h.wanted, h.kept = h.wanted+other.wanted, h.kept+other.kept }

type classHolding struct {
	holding
	limits map[int]*limitHolding
}

type limitHolding struct {
	holding
	ofMuch holding
}

// weigh drops the evicted keys from the cohorts, and returns the holdings in bytes.
func (r *sharesRun) weigh() (all holding, classes [len(classShares)]classHolding) {
	r.s.maxmemory.EndWarmUp() // a server that has started nearly full would wait for more keys before it evicts
	r.awaitBound()
	r.s.shards.ExclusivelyAll(waitForShard, func() {
		for _, c := range r.cohorts {
			limit, before := sharedLimits[c.limit], len(c.keys)
			c.keys = slices.DeleteFunc(c.keys, func(name string) bool {
				key := r.s.shards.Key(0, []byte(name))
				return !r.s.shards.EngineOf(key).Live(key)
			})
			bytes := keyspace.EntryBytes(len(limit.key)+len("1000000")-len("#")) + limit.valueBytes + spareBytes
			h := holding{float64(before * bytes), float64(len(c.keys) * bytes)}
			class := &classes[2]
			if left := c.ends.Sub(r.now).Truncate(time.Second); left <= time.Hour {
				class = &classes[0]
			} else if left <= 24*time.Hour {
				class = &classes[1]
			}
			if class.limits == nil {
				class.limits = map[int]*limitHolding{}
			}
			if class.limits[c.limit] == nil {
				class.limits[c.limit] = new(limitHolding)
			}
			all.add(h)
			class.add(h)
			class.limits[c.limit].add(h)
			if isPlainCounter := limit.valueBytes > 0; c.hasSpentMuch && !isPlainCounter { // whose number says nothing
				class.limits[c.limit].ofMuch.add(h)
			}
		}
	})
	return all, classes
}

func (r *sharesRun) check() {
	all, classes := r.weigh()
	if all.kept == all.wanted {
		return
	}
	memory := all.kept // the server is full
	want := func(guarantee string, h holding, least float64, of string) {
		if h.wanted > 0 && least > 0 {
			r.tested[guarantee]++
		}
		if h.kept < min(h.wanted, least) {
			r.fail("%s: %s wants %.1f%% of the memory, and has kept %.1f%%", guarantee, of, 100*h.wanted/memory, 100*h.kept/memory)
		}
	}
	for i, class := range classes {
		least := classShares[i].kept * memory
		if class.wanted > least {
			least -= memory / 128 // a class that is cut back can lose one step too many
		}
		want("a class keeps its share", class.holding, least, fmt.Sprint("class ", i))

		// A class has at least its share, and what the others do not want. How many keys fit varies by some
		// percent within a step. The smaller the class, the more a sample errs.
		share := max(classShares[i].share, 1-1.05*(all.wanted-class.wanted)/memory)
		half, largest := (share/2-math.Sqrt(share)/20)*memory, 0.0
		for _, limit := range class.limits {
			largest = max(largest, limit.wanted)
		}
		for n, limit := range class.limits {
			name := fmt.Sprint(sharedLimits[n].key, " in class ", i)
			if limit.wanted < largest && class.wanted-largest <= half {
				want("smaller limits keep half of their class", limit.holding, limit.wanted, name)
			}
			// A limit that has lost keys has had at least an equal part of its class.
			if limit.kept < limit.wanted && limit.ofMuch.wanted < 0.4*min(limit.kept, half*2/float64(len(class.limits))) {
				want("those who have spent least go first", limit.ofMuch, limit.ofMuch.wanted, name)
			}
		}
	}
}

func (r *sharesRun) fail(format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("%s\nafter:\n%s", fmt.Sprintf(format, args...), strings.Join(r.story, "\n"))
}
