package library_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// No token of these limits comes back during a test.
var (
	historyPolicies = []string{
		"api calls 40/36500d", "tokens all 4000/36500d window", "login tries 6/1000d log fail closed",
		"search calls 8/36500d window fail open", "streams open 2 concurrent lease 1h", "gone all 30/36500d window",
	}
	historyUsers  = []string{"ann", "bob", "cy"}
	historyOrgs   = []string{"acme", "globex"}
	historyLimits = []object{
		{"policy": "api", "fallback": "5/1000d"},
		{"policy": "login", "fallback": "6/1000d log", "fail": "closed"},
		{"policy": "search", "fallback": "3/1000d"},
		{"policy": "gone", "fallback": "3/1000d"},
		{"policy": "typo", "fallback": "12/36500d window"},
		{"name": "local", "rule": "10/36500d window"},
		{"name": "open", "rule": "10/36500d window", "fail": "open"},
		{"name": "closed", "rule": "10/36500d window", "fail": "closed"},
	}
)

// A player is a library with a server of its own.
type player struct {
	*reservationRun
	do driver
}

type history struct {
	*testing.T
	random  *rand.Rand
	players []player
	down    bool
	open    []string // the labels of reservations
	seen    map[string]int
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{T: t, random: rand.New(rand.NewPCG(seed, 0)), seen: map[string]int{}}
	for _, language := range languages {
		r := &reservationRun{t: t}
		url := r.startStore(historyPolicies, reservationScenario{})
		h.players = append(h.players, player{r, startDriver(t, language, url, harness.Patience)})
	}
	return h
}

func pick[T any](h *history, from []T) T { return from[h.random.IntN(len(from))] }

// statuses has every library take a step.
func (h *history) statuses(step object) (all []int) {
	for _, p := range h.players {
		all = append(all, p.do(step).Status)
	}
	h.Log(step, all)
	return all
}

// setNetwork returns when every library has noticed the change.
func (h *history) setNetwork(state string) {
	h.down = state == "down"
	probe := object{"check": []object{{"name": "probe", "rule": "1/1s", "cost": 0}}, "key": "probe"}
	for _, p := range h.players {
		p.network.set(state)
		harness.Eventually(h.T, "the network is "+state, harness.Patience, func() bool { return p.do(probe).Failed == h.down })
	}
}

// books returns what a library's server has counted, and what the library has reported as dropped.
func (h *history) books(p player) map[string]int64 {
	books := map[string]int64{}
	maps.Copy(books, p.do(object{"dropped": object{}}).Dropped)
	// A check of an outage under a policy that the server lacks is queued, and later dropped, unless the
	// library goes by a rejection that it remembers. The libraries do that for different calls.
	delete(books, "typo")
	delete(books, "gone")
	for _, org := range historyOrgs {
		books[org] = p.node.Used(h.T, org+" tokens")
	}
	for _, user := range historyUsers {
		for _, what := range []string{"%s api", "%s login", "%s search", "%s streams", "rl:{%s}:local:w/876000h 10/36500d window",
			"rl:{%s}:open:w/876000h 10/36500d window", "rl:{%s}:closed:w/876000h 10/36500d window"} {
			books[fmt.Sprintf(what, user)] = p.node.Used(h.T, fmt.Sprintf(what, user))
		}
	}
	return books
}

// wantBooks waits until the books agree, and have the tokens that the organisations owe.
func (h *history) wantBooks(owed map[string]int64) {
	var all []map[string]int64
	defer func() { h.Log(all, owed) }()
	harness.Eventually(h.T, "the books agree", harness.Patience, func() bool {
		all = []map[string]int64{h.books(h.players[0]), h.books(h.players[1]), h.books(h.players[2])}
		return maps.Equal(all[0], all[1]) && maps.Equal(all[0], all[2]) &&
			!slices.ContainsFunc(historyOrgs, func(org string) bool { return all[0][org] != owed[org] })
	})
}

// call makes a check or a reservation, and reports whether it has passed.
func (h *history) call(verb, label string, limits ...object) bool {
	failsClosed := false
	for _, i := range h.random.Perm(len(historyLimits))[:1+h.random.IntN(2)] {
		limits = slices.Insert(limits, h.random.IntN(len(limits)+1), historyLimits[i])
		failsClosed = failsClosed || historyLimits[i]["fail"] == "closed" || historyLimits[i]["policy"] == "typo" // as any mistake does
	}
	got := h.statuses(object{verb: limits, "key": pick(h, historyUsers), "as": label})
	h.seen[fmt.Sprint(h.down, got[0])]++
	// TestLibrariesDifferAsPromised has the one difference that such a call can show.
	closedBesideLocal := h.down && failsClosed && !slices.Contains(got, 200) && len(limits) > 1
	if slices.Min(got) != slices.Max(got) && !closedBesideLocal {
		h.Fatalf("%v give %v", languages, got)
	}
	return got[0] == 200
}

func TestLibrariesAgreeOnASeededHistory(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for seed := range testenv.Size[uint64](2, 40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { newHistory(t, seed).run() })
	}
}

func (h *history) run() {
	owed, orgOf := map[string]int64{}, map[string]string{}
	settle := func() {
		label, cost := h.open[0], h.random.Int64N(250)
		h.statuses(object{"settle": label, "cost": object{"tokens": cost}})
		h.open = h.open[1:]
		owed[orgOf[label]] += cost
	}
	for round := range 4 {
		for n := range 90 {
			switch {
			case n == 30 && round == 1:
				for _, p := range h.players {
					p.setPolicies(historyPolicies[:len(historyPolicies)-1])
				}
			case n == 30 && round == 2:
				for _, p := range h.players {
					p.node.Do(h.T, "CL.ASSIGN", "globex", "BLOCK")
				}
			case n == min(20+40*round, 60):
				h.setNetwork("down")
			}
			label, org := fmt.Sprint(round, "-", n), pick(h, historyOrgs)
			budget := object{"policy": "tokens", "key": org, "cost": 100, "fallback": "500/36500d window"}
			switch kind := h.random.IntN(10); {
			case kind < 3 && len(h.open) > 0:
				settle()
			case kind < 6:
				if h.call("reserve", label, budget, object{"policy": "streams", "fallback": "1 concurrent"}) {
					h.open, orgOf[label] = append(h.open, label), org
				}
			case kind == 6:
				h.statuses(object{"charge": []object{budget}, "key": org, "tokens": 40})
				owed[org] += 40
			default:
				h.call("check", "")
			}
		}
		for len(h.open) > 0 {
			settle()
		}
		h.setNetwork("up")
		h.wantBooks(owed)
	}
	if len(h.seen) != 6 {
		h.Errorf("the history has only %v; want 200, 429 and 503, with the server and without it", h.seen)
	}
}

// These are the verdicts in the table "Where the libraries differ" of clients/README.md.
func TestLibrariesDifferAsPromised(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	h := newHistory(t, 0)
	h.setNetwork("down")
	spent := object{"name": "spent", "rule": "1/1000d"}
	openWithFallback := object{"policy": "api", "fallback": "1/1000d", "fail": "open"}
	h.statuses(object{"check": []object{spent, openWithFallback}, "key": "ann"})
	for name, c := range map[string]struct {
		limits []object
		want   []int
	}{
		"over a local limit, beside a closed one": {[]object{spent, {"name": "closed", "rule": "1/1s", "fail": "closed"}}, []int{503, 429, 429}},
		"a policy that fails open has a fallback": {[]object{openWithFallback}, []int{429, 200, 200}},
	} {
		if got := h.statuses(object{"check": c.limits, "key": "ann"}); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v give %v, want %v", name, languages, got, c.want)
		}
	}
}

// Each language has a worker with only the bucket, and one that names a daily limit too.
func TestLibrariesTakeTurnsInABucket(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const rounds = 20
	node := harness.StartStoreNode(t, testenv.FreePort(t))
	var drivers []driver
	for _, language := range slices.Concat(languages, languages) {
		drivers = append(drivers, startDriver(t, language, node.URL(), harness.Patience))
		drivers[len(drivers)-1](object{"dropped": object{}}) // which waits for the process
	}
	var workers sync.WaitGroup
	var mu sync.Mutex
	turns := make([]int, len(drivers))
	node.Do(t, "CL.PDEBIT", "rl:{partner}:pace:12/1s", 2, 12, 1000, 15) // so that all queue before the first turn
	for i, do := range drivers {
		limits := []object{{"name": "pace", "rule": "12/1s burst 3", "cost": []int{1, 2, 3, 3, 1, 2}[i]}, {"name": "day", "rule": "1000/day"}}
		workers.Go(func() {
			for more := true; more; {
				got := do(object{"wait": limits[:1+i/len(languages)], "key": "partner"})
				mu.Lock()
				if more = slices.Max(turns) < rounds && got.Status == 200 && !got.Failed; more {
					turns[i]++
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	if t.Log(turns); slices.Min(turns) < rounds*9/10 {
		t.Errorf("the workers of %v, and again with a daily limit, have had %v turns", languages, turns)
	}
}

// It depends on real timeouts, so it needs a machine at rest. Package limiter has it on a fake clock.
func BenchmarkLibrariesFarFromTheStore(b *testing.B) {
	r := &reservationRun{t: b}
	r.startStore(historyPolicies, reservationScenario{})
	for i := range 20 {
		r.node.Do(b, "CL.CHARGE", fmt.Sprint("org", 2*i), "tokens", 4000)
		r.node.Do(b, "CL.ASSIGN", fmt.Sprint("org", 2*i+1), "BLOCK")
	}
	for _, roundTrip := range []time.Duration{2 * time.Millisecond, 10 * time.Millisecond, 40 * time.Millisecond} {
		for _, language := range languages {
			b.Run(fmt.Sprint(language, "/", roundTrip), func(b *testing.B) {
				url, wrong := "redis://"+startSlowNetwork(b, r.node.Address, roundTrip), 0
				for b.Loop() {
					do := startDriver(b, language, url, 0)
					for i := range 40 {
						budget := []object{{"policy": "tokens", "fallback": "1M/month"}}
						if do(object{[]string{"check", "reserve"}[i/2%2]: budget, "key": fmt.Sprint("org", i), "as": "a"}).Status != 429 {
							wrong++
						}
					}
				}
				b.ReportMetric(float64(wrong)/float64(b.N), "passed/40")
			})
		}
	}
}

func TestLibrariesRefuseWithALoginThatNeverWorked(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	n := harness.StartSingleStore(t, harness.PasswordArguments()...)[0]
	n.Do(t, "ACL", "SETUSER", "app", "on", ">right", "~*", "+@all")
	for mistake, url := range map[string]string{
		"a wrong password": harness.StoreURL("redis", "app", "wrong", n.Address),
		"no password":      "redis://" + n.Address,
		"no such database": "redis://app:right@" + n.Address + "/99999",
	} {
		for _, language := range languages {
			do := startDriver(t, language, url, harness.Patience)
			for mode, want := range map[string]int{"local": 503, "open": 200} {
				if got := do(object{"check": []object{{"name": mode, "rule": "10/1m", "fail": mode}}, "key": "ann"}).Status; got != want {
					t.Errorf("%s with %s answers %d in the mode %s, want %d", language, mistake, got, mode, want)
				}
			}
		}
	}
}
