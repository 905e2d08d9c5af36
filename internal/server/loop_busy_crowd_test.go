package server

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestSlowScriptsInACrowd has slow scripts, SCRIPT KILL, pauses, transactions and closing clients meet on several shards. Every
// call gets its own reply, no count is lost or doubled, every step is whole, and the clients that have left leave nothing behind.
func TestSlowScriptsInACrowd(t *testing.T) {
	parallel(t)
	seed := testenv.Seed()
	for i, shards := range []int{2, 4, 8} {
		frontEnd := netio.FrontEnds()[i%len(netio.FrontEnds())]
		t.Run(fmt.Sprintf("seed=%d/%s/shards=%d", seed, frontEnd, shards), func(t *testing.T) {
			s := startServer(t, func(c *Config) { c.IO, c.Shards, c.BusyReplyThresholdMillis = frontEnd, shards, 1 })
			admin := dial(t, s)
			admin.expect("ACL SETUSER guest on nopass ~* &* +@all", "OK")
			var running sync.WaitGroup
			crowd := make([]*crowdMember, 12)
			for i := range crowd {
				m := &crowdMember{client: dial(t, s), server: s, key: fmt.Sprint("count:", i), random: rand.New(rand.NewPCG(seed, uint64(i)))}
				crowd[i] = m
				running.Go(func() {
					for range testenv.Sizes(40, 150, 3000) {
						crowdActs[m.random.IntN(len(crowdActs))](m)
					}
					m.Close()
				})
			}
			running.Wait()
			eventually(t, "all have left", func() bool { return s.clients() == 1 })
			eventually(t, "their subscriptions have ended", func() bool { return admin.run("PUBSUB CHANNELS") == "[]" })
			for _, m := range crowd {
				admin.expect("INCRBY "+m.key+" 0", fmt.Sprint(m.count))
			}
			if left, right := admin.run("GET left"), admin.run("GET right"); left != right {
				t.Errorf("transactions have counted %s and %s, want the same", left, right)
			}
		})
	}
}

// A crowdMember is a client that counts on a key of its own, and disturbs the others.
type crowdMember struct {
	*client
	server *Server
	random *rand.Rand
	key    string
	count  int // that the replies have confirmed
}

var crowdActs = []func(*crowdMember){
	(*crowdMember).countInScripts, (*crowdMember).countInScripts, (*crowdMember).countSlowly, (*crowdMember).transact,
	(*crowdMember).sendGuest, (*crowdMember).sendGuest,
	func(m *crowdMember) { m.try([]string{"EVAL", m.spin() + "return 7", "0"}, "7", "*killed by user*") },
	func(m *crowdMember) { m.try([]string{"SCRIPT", "KILL"}, "OK", "-NOTBUSY *", "-UNKILLABLE *") },
	func(m *crowdMember) { m.try([]string{"CLIENT", "PAUSE", "1", m.oneOf("WRITE", "ALL")}, "OK") },
	func(m *crowdMember) { m.try([]string{"CLIENT", "KILL", "USER", "guest"}, "*") },
	func(m *crowdMember) { m.try([]string{"CLIENT", "LIST"}, `"id=*`) },
	func(m *crowdMember) { m.try([]string{"PUBLISH", "news", "x"}, "*") },
}

func (m *crowdMember) oneOf(choices ...string) string { return choices[m.random.IntN(len(choices))] }

// spin returns the code of a loop that takes longer than the threshold.
func (m *crowdMember) spin() string {
	return fmt.Sprintf("local from = os.clock() while os.clock() - from < 0.00%d do end ", 2+m.random.IntN(3))
}

func (m *crowdMember) try(words []string, wants ...string) {
	m.send(encode(words...))
	m.expectOneOf(words[0], wants...)
}

// expectOneOf reads a reply, which may always be BUSY, and reports whether it is the first of the wanted ones.
func (m *crowdMember) expectOneOf(what string, wants ...string) bool {
	got := m.reply()
	at := slices.IndexFunc(append(wants, "-"+errBusy), func(want string) bool { return fits(want, got) })
	if at < 0 {
		m.t.Errorf("%s of %s: got %.200s, want one of %q", what, m.key, got, wants)
	}
	return at == 0
}

func (m *crowdMember) expectCount(what, format string, others ...string) {
	if m.expectOneOf(what, append([]string{fmt.Sprintf(format, m.count+1)}, others...)...) {
		m.count++
	}
}

// countInScripts sends a pipeline that is long enough to make its connection heavy.
func (m *crowdMember) countInScripts() {
	n := 1 + m.random.IntN(300)
	m.send(strings.Repeat(encode("EVAL", "return redis.call('INCR', KEYS[1])", "1", m.key), n))
	for range n {
		m.expectCount("a short script", "%d", "*killed by user*")
	}
}

func (m *crowdMember) countSlowly() {
	m.send(encode("EVAL", "local n = redis.call('INCR', KEYS[1]) "+m.spin()+"return n", "1", m.key))
	m.expectCount("a slow script", "%d", "*killed by user*")
}

// transaction is one that watches keys on all shards, and goes on after a slow script. It ends with the given command.
func (m *crowdMember) transaction(last ...string) (commands []string) {
	watch := []string{"WATCH"}
	for i := range 10 + m.random.IntN(400) {
		watch = append(watch, fmt.Sprint("watched:", i))
	}
	return []string{
		encode(watch...), encode("MULTI"), encode("INCR", "left"), encode("EVAL", m.spin(), "0"), encode("CLIENT", "LIST"),
		encode("INCR", "right"), encode(last...), encode("EXEC"),
	}
}

func (m *crowdMember) transact() {
	commands := m.transaction("INCR", m.key)
	m.send(strings.Join(commands, ""))
	for range len(commands) - 1 {
		m.expectOneOf("the start of a transaction", "OK", "QUEUED")
	}
	m.expectCount("EXEC", "[* %d]", "-EXECABORT *")
}

// sendGuest opens a connection that subscribes and runs a transaction. It leaves at some point, unless it is killed before.
func (m *crowdMember) sendGuest() {
	guest := dial(m.t, m.server)
	defer guest.Close()
	commands := append([]string{encode("HELLO", "3", "AUTH", "guest", "x"), encode("SUBSCRIBE", "news")}, m.transaction("SUBSCRIBE", "more")...)
	replies := m.random.IntN(len(commands) + 1)
	_, err := io.WriteString(guest, strings.Join(commands, ""))
	for ; replies > 0 && err == nil; replies-- {
		_, err = readReply(guest.in)
	}
}
