package server

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A modelRequest is what a client knows of one request. It sends each command until it has an answer.
type modelRequest struct {
	ticket  string
	triples []bookTriple
	phase   string    // reserving, working, settling or done
	sureTil time.Time // by the replies so far, it has a place until then
	endsAt  time.Time // of the work
}

// A modelMessage is a command on its way. The network may deliver it late, or never.
type modelMessage struct {
	request       *modelRequest
	settles       bool
	sent, arrives time.Time
}

type ticketModel struct {
	t        *testing.T
	random   *rand.Rand
	master   *diskServer
	client   *client
	books    *books
	requests []*modelRequest
	network  []modelMessage
	history  []string
	seen     map[string]int
	leaks    int

	replica    *diskServer // nil: there is none
	replicated *books      // what it has since its link was cut; nil: it follows
	forgotAt   time.Time   // when a failover last lost commands
}

// steadyOrg never changes its plan, and its users' estimates are upper bounds.
const steadyOrg = "acme"

func (m *ticketModel) startServer() *diskServer {
	d := &diskServer{t: m.t, disk: vfstest.NewDisk(m.random.Uint64())}
	shards := 1 + m.random.IntN(4)
	d.configure = policyFileWith(m.t, bookFile()+fmt.Sprintln(leakyPolicy, leakyPolicy, "unlimited/year"), withLog("everysec", nil), func(c *Config) {
		c.Dir, c.Shards, c.AOFMinTTLSeconds, c.LogLevel = ".", shards, 120, "nothing"
	})
	frozenTimes.Store(m.t, m.books.now)
	d.start()
	cleanUp(m.t, d.kill)
	return d
}

func (m *ticketModel) do(words ...any) string {
	var texts []string
	for _, word := range words {
		texts = append(texts, fmt.Sprint(word))
	}
	reply := m.client.do(texts...)
	if texts[0] != "CL.USAGE" {
		m.history = append(m.history, fmt.Sprintf("%s %q: %.12s", m.books.now.Format("02 15:04:05.0"), texts, reply))
	}
	return reply
}

func (m *ticketModel) fail(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("%s\n%s", strings.Join(m.history[max(0, len(m.history)-40):], "\n"), fmt.Sprintf(format, args...))
}

func (m *ticketModel) newRequest() {
	org := pickOf(m.random, steadyOrg, "initech")
	user := pickOf(m.random, "{"+org+"}alice", "bob of "+org) // in the organisation's slot, or not
	estimate := 1 + m.random.Int64N(400)
	cost := m.random.Int64N(estimate + 1)
	if org != steadyOrg {
		cost = pickOf(m.random, cost, 2*cost, estimate, -1)
	}
	r := &modelRequest{ticket: fmt.Sprint("r", len(m.books.state), "-", m.random.Uint32()), phase: "reserving", triples: []bookTriple{
		{user, "calls", 2, m.random.Int64N(3)}, {org, "tokens", estimate, cost}, {org, "streams", 1, pickOf[int64](m.random, 1, -1)},
	}}
	if m.random.IntN(2) == 0 {
		r.triples = append(r.triples, bookTriple{"key of " + org, "", estimate, cost})
	}
	if m.random.IntN(3) == 0 {
		r.triples = r.triples[1:]
		r.triples[0].cost = max(0, cost) // the first caller is never left out
	}
	m.requests = append(m.requests, r)
}

// send puts a command on the network up to twice, or loses it.
func (m *ticketModel) send(r *modelRequest) {
	for range pickOf(m.random, 0, 1, 1, 1, 2) {
		delay := pickOf(m.random, 0, 0, 0, time.Second, time.Duration(m.random.IntN(50))*time.Second)
		m.network = append(m.network, modelMessage{r, r.phase == "settling", m.books.now, m.books.now.Add(delay)})
	}
}

// act lets a client take its next step.
func (m *ticketModel) act(r *modelRequest) {
	switch {
	case r.phase == "reserving" && m.random.IntN(6) == 0:
		m.giveUp(r)
	case r.phase == "working" && !m.books.now.Before(r.endsAt):
		r.phase = "settling"
	case r.phase == "working" && m.random.IntN(5) > 0: // so some leases end
		return
	}
	m.send(r)
}

// giveUp ends a request that has not run. A copy of its reservation may still arrive.
func (m *ticketModel) giveUp(r *modelRequest) {
	r.phase, r.endsAt = "settling", m.books.now
	for i := range r.triples {
		r.triples[i].cost = 0
	}
}

// words returns a message as a command, with its age.
func (m *ticketModel) words(msg modelMessage) (words []any, age time.Duration) {
	r := msg.request
	words = []any{"CL.RESERVE", r.ticket, 86_400_000}
	if msg.settles {
		// What a bucket takes of a late charge is a guess, which the books do not repeat.
		if r.triples[0].policy != "calls" {
			age = m.books.now.Sub(r.endsAt)
		}
		words = []any{"CL.SETTLE", r.ticket, 3_600_000, age.Milliseconds()}
	}
	for _, t := range r.triples {
		limit := t.policy
		if limit == "" {
			limit = bookRule.rule()
		}
		if !msg.settles {
			words = append(words, t.caller, limit, t.estimate)
		} else if t.cost >= 0 {
			words = append(words, t.caller, limit, t.cost)
		}
	}
	return words, age
}

func (m *ticketModel) deliver(msg modelMessage) {
	r, before := msg.request, m.books.state[msg.request.ticket]
	words, age := m.words(msg)
	reply, passes := m.do(words...), true
	if msg.settles {
		m.books.settle(r.ticket, r.triples, age)
	} else {
		passes = m.books.reserve(r.ticket, r.triples)
	}
	if reply[0] != '[' || !msg.settles && passes != fits("[0 *", reply) {
		m.fail("got %s, and by the books it passes: %t", reply, passes)
	}
	m.seen[fmt.Sprint(words[0], " of a ticket that was ", before, ", passes: ", passes)]++
	for _, t := range r.triples {
		m.audit(t)
	}
	switch {
	case m.random.IntN(4) == 0: // the reply is lost
	case msg.settles:
		r.phase = "done"
	case r.phase == "reserving" && !passes:
		m.giveUp(r)
	case r.phase == "reserving":
		r.phase, r.endsAt = "working", m.books.now.Add(time.Duration(m.random.IntN(45))*time.Second)
		fallthrough
	case r.phase == "working" && passes:
		r.sureTil = msg.sent.Add(20 * time.Second)
	}
}

var usageFigures = regexp.MustCompile(`"used" (\d+) .*? "reserved" (\d+)`)

// audit compares a caller's usage with the books, and holds the steady organisation to its limits.
func (m *ticketModel) audit(t bookTriple) {
	if t.policy == "" {
		used, _ := m.books.usage(t.account(bookRule))
		if got := m.do("CL.PROBE", t.caller, "WINDOW", 1_000_000, 60, 0); !fits(fmt.Sprintf("[0 1000000 %d *", 1_000_000-used), got) {
			m.fail("%s: %s, want %d used", t.caller, got, used)
		}
		return
	}
	got := usageFigures.FindAllStringSubmatch(m.do("CL.USAGE", t.caller, t.policy), -1)
	for i, l := range m.books.limitsOf(t) {
		used, reserved := m.books.usage(t.account(l))
		if got[i][1] != fmt.Sprint(used) || got[i][2] != fmt.Sprint(reserved) {
			m.fail("%s %s %s: %s used and %s reserved, want %d and %d", t.caller, t.policy, l.name, got[i][1], got[i][2], used, reserved)
		}
		if t.caller == steadyOrg && !l.shadow && used > l.count && m.forgotAt.IsZero() {
			m.fail("%s %s is overdrawn: %d", t.policy, l.name, used)
		}
	}
}

// auditPlaces counts the requests that run and, by the replies that they have got, have a place.
func (m *ticketModel) auditPlaces() {
	running := 0
	for _, r := range m.requests {
		if r.phase == "working" && r.sureTil.After(m.books.now) && slices.ContainsFunc(r.triples, func(t bookTriple) bool { return t.caller == steadyOrg }) {
			running++
		}
	}
	if m.seen[fmt.Sprint(min(running, 3), " places in use")]++; running > 3 && m.books.now.Sub(m.forgotAt) >= 20*time.Second {
		m.fail("%d requests have one of 3 places", running)
	}
}

// crash kills the master, perhaps in a command whose changes never reach the disk, and starts it again.
func (m *ticketModel) crash() {
	if m.seen["crash"]++; len(m.network) > 0 && m.random.IntN(2) == 0 {
		m.master.fail(vfstest.OpWrite)
		words, _ := m.words(m.network[0])
		m.do(words...)
	}
	m.master.kill()
	frozenTimes.Store(m.t, m.books.now)
	m.master.start()
	m.client, m.history = dial(m.t, m.master.Server), append(m.history, "crash")
}

// failOver takes the next step towards a promotion: a replica begins to follow, perhaps loses its link,
// and takes over.
func (m *ticketModel) failOver(mayForget bool) {
	if m.replica == nil {
		m.replica = m.startServer()
		dial(m.t, m.replica.Server).expect(fmt.Sprint("REPLICAOF 127.0.0.1 ", m.master.config().Port), "OK")
		return
	}
	if m.replicated == nil {
		c := dial(m.t, m.replica.Server)
		eventually(m.t, "the replica follows", func() bool { return strings.Contains(c.run("INFO replication"), "master_link_status:up") })
		sameDigest(m.t, m.master.Server, m.replica.Server)
		c.expect("REPLICAOF NO ONE", "OK")
		if m.replicated = m.books.clone(); mayForget {
			return
		}
	} else {
		m.forgotAt = m.books.now
	}
	m.master.kill()
	m.replicated.now = m.books.now
	m.master, m.books, m.replica, m.replicated = m.replica, m.replicated, nil, nil
	m.client, m.history = dial(m.t, m.master.Server), append(m.history, "promotion")
	eventually(m.t, "the AOF is complete", func() bool { return m.master.store.AOF() != nil && m.master.store.AOF().Trouble() == nil })
	m.seen["promotion"]++
}

// leak has a caller reserve more than the memory holds, and never settle.
func (m *ticketModel) leak() {
	s := m.master.Server
	var open int64
	for _, shard := range s.stats.Shards {
		own, _ := shard.TicketBytes()
		open += own
	}
	m.do("CONFIG", "SET", "maxmemory-policy", "volatile-ttl", "maxmemory", s.maxmemory.UsedBytes()-open+1<<20)
	call := fmt.Sprintf("CL.RESERVE %d-# 86400000", m.random.Uint32())
	for i := range 4 {
		call += fmt.Sprintf(" {leaky}%d %s 1", i, leakyPolicy)
	}
	repeatCalls(m.t, m.client, 0, 2000, call)
	m.do("CONFIG", "SET", "maxmemory", 0) // the backlog of a replica would not fit
	if s.stats.Collect().Engine.EvictedTickets > 0 {
		m.seen["eviction"]++
	}
}

// leakyPolicy has a long name, so that few tickets fill the memory.
var leakyPolicy = strings.Repeat("x", 60)

func (m *ticketModel) step(mayForget, takesRequests bool) {
	m.books.now = m.books.now.Add(time.Duration(m.random.IntN(20)) * 100 * time.Millisecond)
	if setTime(m.master.Server, m.books.now); m.replica != nil {
		setTime(m.replica.Server, m.books.now)
	}
	switch roll := m.random.IntN(100); {
	case roll < 35 && takesRequests:
		m.newRequest()
	case roll < 36 && m.replica == nil:
		m.crash()
	case roll < 38 && (m.replica != nil || m.random.IntN(2) == 0):
		m.failOver(mayForget)
	case roll == 99 && m.leaks < testenv.Size(1, 3) && len(m.requests) > 3:
		m.leaks++
		m.leak()
	case roll < 44:
		caller, plan := pickOf(m.random, "initech", "{initech}alice", "bob of initech"), pickOf(m.random, "", "pro")
		if m.books.plans[caller] = plan; plan == "" {
			m.do("CL.UNASSIGN", caller, "PLAN")
		} else {
			m.do("CL.ASSIGN", caller, "PLAN", plan)
		}
	}
	m.requests = slices.DeleteFunc(m.requests, func(r *modelRequest) bool { return r.phase == "done" })
	for _, r := range m.requests {
		m.act(r)
	}
	m.random.Shuffle(len(m.network), func(i, j int) { m.network[i], m.network[j] = m.network[j], m.network[i] })
	m.network = slices.DeleteFunc(m.network, func(msg modelMessage) bool {
		isDue := !msg.arrives.After(m.books.now)
		if isDue {
			m.deliver(msg)
		}
		return isDue
	})
	m.auditPlaces()
}

// TestTicketsAgainstLedger: whatever becomes of commands, replies and servers, each request counts once,
// in its own period. Upper bounds overdraw no budget, and no more requests run than there are places,
// apart from what a failover forgets. That holds while another caller's tickets fill the memory.
func TestTicketsAgainstLedger(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	seen := map[string]int{}
	for seed := range uint64(testenv.Size(2, 20)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			monthEnd := time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)
			m := &ticketModel{t: t, random: rand.New(rand.NewPCG(60, seed)), seen: seen, books: &books{
				now: monthEnd.Add(-6 * time.Minute), plans: map[string]string{}, fullAt: map[account]time.Time{}, state: map[string]string{},
			}}
			m.master = m.startServer()
			m.client = dial(t, m.master.Server)
			for end := monthEnd.Add(4 * time.Minute); m.books.now.Before(end) || len(m.requests)+len(m.network) > 0; {
				m.step(seed%2 == 1, m.books.now.Before(end))
			}
			if got := m.do("CL.USAGE", steadyOrg); m.forgotAt.IsZero() && regexp.MustCompile(`"reserved" [^0]`).MatchString(got) {
				m.fail("all requests have ended, and yet: %s", got)
			}
		})
	}
	if len(seen) < 15 {
		t.Errorf("some events never occur: %v", seen)
	}
}
