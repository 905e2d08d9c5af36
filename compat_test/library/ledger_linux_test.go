package library_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	monthlyRule = "1000000000/month"
	// callersPerKind is enough for each shard to have some callers.
	callersPerKind = 4
	// callInterval is the pace of a process while it decides by itself. Otherwise the round trip sets it.
	callInterval = 15 * time.Millisecond
	// calmTime is how long the calls go on before and after an event.
	calmTime = 500 * time.Millisecond
	// quietTime is longer than a process with a queue of costs waits between two attempts to send them.
	quietTime = 5 * time.Second
	// killMargin is how long before or after a kill a call counts as in flight. It covers the replica's lag,
	// and the time that a process needs to notice the closed connection.
	killMargin = 100 * time.Millisecond
)

// TestLedger runs four processes against three distant nodes, and books each call that passes. After
// every planned event, the server must have exactly that usage for each caller. A kill may cost what
// docs/operate/persistence.md says: the calls in flight can be lost, and the checks among them can count twice.
func TestLedger(t *testing.T) {
	testenv.SkipUnlessAll(t)
	// Each case takes half a minute.
	for _, program := range testenv.Size([]string{"Go"}, append(slices.Clone(languages), "cellgate")) {
		for _, port := range testenv.Size([]string{"standalone"}, []string{"cluster", "standalone"}) {
			t.Run(program+"/"+port, func(t *testing.T) { testLedger(t, program, port) })
		}
	}
}

func testLedger(t *testing.T, program, port string) {
	c := startDistantCluster(t, "monthly month "+monthlyRule+"\n")
	l := &ledger{t: t, cluster: c}
	for i := range 4 {
		n := c.nodes[i%len(c.nodes)]
		url := fmt.Sprintf("redis://%s:%d", distantHost, n.Port)
		if port == "standalone" {
			url = fmt.Sprintf("redis://%s:%d", distantHost, n.standalonePort)
		}
		l.processes = append(l.processes, startLedgerProcess(t, program, url, i))
	}
	planned := l.expectExact("the start", func() {})
	planned = append(planned, l.expectExact("a restart of all nodes", func() { c.restart(c.nodes...) })...)
	for i := range 5 {
		event, happen := "CLUSTER FAILOVER", c.handOver
		if i%2 == 1 {
			event, happen = "a restart of the master", func() { c.restart(c.fromMaster()[0]) }
		}
		planned = append(planned, l.expectExact(event, happen)...)
	}
	c.expectDistantLimiters()
	l.expectBoundedByKill()
	// A cost that was sent twice may have arrived after its event was checked.
	if b := l.balance(planned); b.over+b.under > 0 {
		t.Errorf("in the end, all planned events have %v", b)
	} else {
		t.Logf("all planned events: %v", b)
	}
}

// An accountKind is one way to use tokens.
type accountKind struct{ isPolicy, isCharge bool }

var accountKinds = []accountKind{{true, false}, {false, false}, {true, true}, {false, true}}

func (k accountKind) String() string {
	return map[bool]string{false: "checks", true: "charges"}[k.isCharge] + map[bool]string{false: " of a rule", true: " of a policy"}[k.isPolicy]
}

// An account is a caller who makes calls of one kind during one event, through all processes.
type account struct {
	accountKind
	caller string

	mu     sync.Mutex
	passed []span
}

// A span is the time that a call has taken.
type span struct{ from, to time.Time }

func (a *account) book(got answer, s span) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isCharge || got.Status == http.StatusOK { // a cost has been incurred, whatever the answer is
		a.passed = append(a.passed, s)
	}
}

type ledger struct {
	t         *testing.T
	cluster   *distantCluster
	processes []ledgerProcess
	// The processes' totals before the current event.
	failed, dropped int64
}

// callThrough has all processes make calls while something happens, and returns their new accounts.
func (l *ledger) callThrough(happen func()) (accounts []*account) {
	for range callersPerKind {
		for _, kind := range accountKinds {
			accounts = append(accounts, &account{accountKind: kind, caller: harness.NewIdentity() + "x"}) // so none is part of another
		}
	}
	rounds := slices.Collect(slices.Chunk(accounts, len(accountKinds)))
	ctx, cancel := context.WithCancel(l.t.Context())
	var calling, begun sync.WaitGroup
	defer calling.Wait()
	defer cancel()
	begun.Add(len(l.processes))
	for _, p := range l.processes {
		calling.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				round, began := rounds[i%len(rounds)], time.Now()
				for j, got := range p.call(round) {
					round[j].book(got, span{began, time.Now()})
				}
				if i == 0 {
					begun.Done()
				}
				time.Sleep(callInterval - time.Since(began))
			}
		})
	}
	begun.Wait()
	time.Sleep(calmTime)
	happen()
	time.Sleep(calmTime)
	return accounts
}

// A balance compares the server's usage with the ledger. One caller's excess does not make up for another's lack.
type balance struct{ passed, over, under int64 }

func (b balance) String() string {
	return fmt.Sprintf("%d passed, %d counted too many, %d too few", b.passed, b.over, b.under)
}

func (l *ledger) balance(accounts []*account) (b balance) {
	master := l.cluster.fromMaster()[0]
	for _, a := range accounts {
		passed, used := int64(len(a.passed)), l.used(master, a)
		b.passed += passed
		b.over, b.under = b.over+max(0, used-passed), b.under+max(0, passed-used)
	}
	return b
}

func (l *ledger) used(master *distantNode, a *account) int64 {
	if a.isPolicy {
		return master.Used(l.t, a.caller+" monthly")
	}
	keys, err := master.Client.Keys(l.t.Context(), "*"+a.caller+"*").Result()
	switch {
	case err != nil || len(keys) > 1:
		l.t.Fatalf("the rule of %s has the keys %q: %v", a.caller, keys, err)
	case len(keys) == 0:
		return 0
	}
	return master.Used(l.t, keys[0]+" "+monthlyRule)
}

// settle waits for the queued costs of an event: until none is missing, or until no more arrive. It logs
// the event's figures, and returns the tokens that were reported as dropped.
func (l *ledger) settle(event string, accounts []*account) (dropped int64) {
	var b balance
	var changed time.Time
	harness.WaitFor(l.t, "the queued costs have arrived", func() bool {
		if latest := l.balance(accounts); latest != b {
			b, changed = latest, time.Now()
		}
		return b.under == 0 || time.Since(changed) > quietTime
	})
	failed, dropped := -l.failed, -l.dropped
	for _, p := range l.processes {
		ownFailed, ownDropped := p.totals()
		failed, dropped = failed+ownFailed, dropped+ownDropped
	}
	l.failed, l.dropped = l.failed+failed, l.dropped+dropped
	l.t.Logf("%s: %v, %d dropped, %d decided without the server", event, b, dropped, failed)
	return dropped
}

func ofKind(accounts []*account, kind accountKind) []*account {
	return slices.DeleteFunc(slices.Clone(accounts), func(a *account) bool { return a.accountKind != kind })
}

func (l *ledger) expectExact(event string, happen func()) []*account {
	accounts := l.callThrough(happen)
	if dropped := l.settle(event, accounts); dropped != 0 {
		l.t.Errorf("%s: %d tokens are reported as dropped", event, dropped)
	}
	for _, kind := range accountKinds {
		if b := l.balance(ofKind(accounts, kind)); b.passed == 0 || b.over+b.under > 0 {
			l.t.Errorf("%s, %v: %v", event, kind, b)
		}
	}
	return accounts
}

func (l *ledger) expectBoundedByKill() {
	var killed time.Time
	accounts := l.callThrough(func() { killed = l.cluster.killMaster() })
	l.settle("kill -9", accounts)
	for _, kind := range accountKinds {
		var inFlight int64
		for _, a := range ofKind(accounts, kind) {
			for _, s := range a.passed {
				if s.from.Before(killed.Add(killMargin)) && s.to.After(killed.Add(-killMargin)) {
					inFlight++
				}
			}
		}
		mayRepeat := inFlight
		if kind.isCharge {
			mayRepeat = 0
		}
		if b := l.balance(ofKind(accounts, kind)); b.under > inFlight || b.over > mayRepeat {
			l.t.Errorf("kill -9, %v: %v, although only %d were in flight", kind, b, inFlight)
		}
	}
}
