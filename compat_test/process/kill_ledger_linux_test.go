package process_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// This file keeps the books of the tests that kill a server. It knows nothing of the server's files.

const (
	// Each client has so many keys of each kind. Most rest for many starts, so no later call can make up for a loss.
	keysPerKind   = 100
	ledgerClients = 6

	usualCount, proCount = 1_000_000, 2_000_000
	ledgerPolicies       = "api n 1000000/36500d window\napi:pro n 2000000/36500d window\n"
)

// longLimits get no token back during a test.
var longLimits = []string{"100000 1 36000", "WINDOW 1000000 3153600000", "SLIDING 1000000 3153600000", "LOG 1000 86400"}

// A fact is a number that a command reads from the server.
type fact struct {
	command string
	isCount bool // the number is the count of a caller's plan, and not the usage
}

func (f fact) in(reply harness.Reply) (n int64) {
	if !reply.IsArray() {
		_, _ = fmt.Sscan(reply.Text, &n) // a missing string counts as 0
		return n
	}
	figures := reply.Elements[1:3]
	if limits := reply.Elements[3]; limits.IsArray() {
		figures = limits.Elements[0].Elements[6:8]
	}
	count, _ := figures[0].Integer()
	remaining, _ := figures[1].Integer()
	if f.isCount {
		return count
	}
	return count - remaining
}

// A step is commands that the server must keep as a whole or not at all.
type step struct {
	commands []string
	results  map[fact]int64
}

// An account is one client, which has keys of its own and at most one step in flight.
type account struct {
	name     string
	random   *rand.Rand
	facts    map[fact]int64 // after all steps that were answered
	inFlight step
}

func (a *account) key(kind string) string {
	return fmt.Sprint(a.name, ":", kind, ":", a.random.IntN(keysPerKind))
}

// know adds a fact that the account has not met before, with its value on an empty server.
func (a *account) know(f fact, empty int64) fact {
	if _, isKnown := a.facts[f]; !isKnown {
		a.facts[f] = empty
	}
	return f
}

// take notes a call on a limit in a step, and returns the call's arguments.
func (a *account) take(s *step, kind int) (arguments string) {
	limit, tokens := a.key(fmt.Sprint("limit", kind))+" "+longLimits[kind], 1+a.random.Int64N(3)
	used := a.know(fact{command: "CL.THROTTLE " + limit + " 0"}, 0)
	s.results[used] = a.facts[used] + tokens
	return fmt.Sprint(limit, " ", tokens)
}

// set notes a string's new value in a step, and returns the command. The value 0 deletes the string.
func (a *account) set(s *step, value int64) (command string) {
	key := a.key("string")
	s.results[a.know(fact{command: "GET " + key}, 0)] = value
	if value == 0 {
		return "DEL " + key
	}
	return fmt.Sprint("SET ", key, " ", value, []string{"", " EX 86400"}[a.random.IntN(2)])
}

// nextStep chooses a step. Keys have no hash tags, so those of one step are mostly in different shards.
func (a *account) nextStep() step {
	s := step{results: map[fact]int64{}}
	caller := a.key("caller")
	used := a.know(fact{command: "CL.CHECK " + caller + " api 0"}, 0)
	count := a.know(fact{command: used.command, isCount: true}, usualCount)
	switch a.random.IntN(10) {
	case 0:
		s.commands, s.results[count] = []string{"CL.ASSIGN " + caller + " PLAN pro"}, proCount
	case 1:
		s.commands, s.results[count] = []string{"CL.UNASSIGN " + caller + " PLAN"}, usualCount
	case 2, 3:
		s.commands, s.results[used] = []string{"CL.CHECK " + caller + " api 1"}, a.facts[used]+1
	case 4:
		s.commands = []string{a.set(&s, 0)}
	case 5:
		s.commands = []string{a.set(&s, 1+a.random.Int64N(1e9))}
	case 6:
		s.commands = []string{fmt.Sprintln("CL.MTHROTTLE", a.take(&s, 0), a.take(&s, 1), a.take(&s, 2))}
	case 7:
		s.results[used] = a.facts[used] + 1
		s.commands = []string{"MULTI", a.set(&s, 0), "CL.THROTTLE " + a.take(&s, 0), "CL.CHECK " + caller + " api 1",
			a.set(&s, 1+a.random.Int64N(1e9)), "EXEC"}
	default:
		s.commands = []string{"CL.THROTTLE " + a.take(&s, a.random.IntN(len(longLimits)))}
	}
	return s
}

// call makes steps until the connection ends.
func (a *account) call(t *testing.T, conn *respclient.Conn, answered *atomic.Int64) {
	defer conn.Close()
	for {
		a.inFlight = a.nextStep()
		for _, command := range a.inFlight.commands {
			reply, err := conn.Do(strings.Fields(command)...)
			if err != nil {
				return
			}
			if reply.Err() != nil {
				t.Errorf("%s: %s", command, reply.Text)
				return
			}
		}
		maps.Copy(a.facts, a.inFlight.results)
		answered.Add(1)
	}
}

// check requires every answered step, and nothing else but the whole step that was in flight.
func (a *account) check(t *testing.T, conn *respclient.Conn) {
	t.Helper()
	var facts []fact
	var commands []string
	for f := range a.facts {
		facts, commands = append(facts, f), append(commands, f.command)
	}
	found := map[fact]int64{}
	for i, reply := range doAll(t, conn, commands) {
		found[facts[i]] = facts[i].in(reply)
	}
	withStep := maps.Clone(a.facts)
	maps.Copy(withStep, a.inFlight.results)
	if !maps.Equal(found, a.facts) && !maps.Equal(found, withStep) {
		for f, n := range found {
			if n != a.facts[f] || n != withStep[f] {
				t.Errorf("%+v is %d, want %d, or %d with the step in flight", f, n, a.facts[f], withStep[f])
			}
		}
		t.Fatalf("in flight: %q", a.inFlight.commands)
	}
	a.facts, a.inFlight = found, step{}
}

// doAll pipelines commands that must succeed.
func doAll(t *testing.T, conn *respclient.Conn, commands []string) (replies []harness.Reply) {
	t.Helper()
	var request []byte
	for _, command := range commands {
		request = respclient.Append(request, strings.Fields(command)...)
	}
	_ = conn.SetDeadline(time.Now().Add(harness.Patience)) // a closed connection fails the read too
	go conn.Write(request)
	for _, command := range commands {
		reply, err := respclient.Read(conn.In)
		if err != nil || reply.Err() != nil {
			t.Fatalf("%s: %v, %v", command, reply, err)
		}
		replies = append(replies, reply)
	}
	return replies
}

// A killLedger has the accounts of all clients of one directory.
type killLedger struct {
	t        *testing.T
	accounts []*account
	answered atomic.Int64
	calling  sync.WaitGroup
}

func newKillLedger(t *testing.T, seed uint64) *killLedger {
	l := &killLedger{t: t}
	for i := range uint64(ledgerClients) {
		l.accounts = append(l.accounts, &account{name: fmt.Sprint("client", i), random: rand.New(rand.NewPCG(seed, 1+i)), facts: map[fact]int64{}})
	}
	t.Cleanup(l.calling.Wait) // after the servers, which start later, have been killed
	return l
}

// callOn has all clients call until the server ends. It returns once some calls have been answered.
func (l *killLedger) callOn(p *harness.Process) {
	l.t.Helper()
	enough := l.answered.Load() + 100
	for _, a := range l.accounts {
		conn := respclient.New(p.Dial())
		l.calling.Go(func() { a.call(l.t, conn, &l.answered) })
	}
	harness.WaitFor(l.t, "calls are answered", func() bool { return l.t.Failed() || l.answered.Load() >= enough })
}

// check compares a server with the books. The server that was called must have ended.
func (l *killLedger) check(conn *respclient.Conn) {
	l.t.Helper()
	l.calling.Wait()
	for _, a := range l.accounts {
		a.check(l.t, conn)
	}
}
