package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/consensus/boottime"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// testPatience is how long a test waits for what must come.
const testPatience = time.Minute

func TestMain(m *testing.M) {
	testenv.SetParallel(8)
	boottime.FollowFakeTime()
	os.Exit(m.Run())
}

// inFakeTime runs a test in parallel with others, on a clock that moves only while all of the test's
// goroutines wait. So no timeout passes because the machine is slow.
func inFakeTime(t *testing.T, test func(t *testing.T)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(testPatience) }) // raft's goroutines end after their last timeouts
		test(t)
		synctest.Wait() // a leader that stops in the middle of a commit would leave a goroutine waiting for it
	})
}

// A network connects members by pipes. The member with the letter a has port 1, b has 2, and so on, past z if there are many.
type network struct {
	t       testing.TB
	sent    atomic.Int64 // bytes
	folder  string
	heard   chan string    // which member has heard what
	full    map[string]int // the slot of which a member has keys
	mu      sync.Mutex
	members map[int]*Member
	cut     map[int]bool
	apart   map[int]bool       // members that reach only each other
	drops   bool               // addresses without a member are silent instead of refusing
	silent  int                // the port of a member that neither hears nor says anything more, which the others notice only by that
	conns   map[int][]net.Conn // by port, of either end
	log     []string           // each line with the letter of its member
	timeout time.Duration      // for how long a node must be silent to have failed
	cargo   map[string]string  // the slots of which each member has taken in a key
	carried func(slot int)     // called before a key is sent

	greetings sync.Map // what a member writes in place of ownGreeting, by port
}

func newNetwork(t testing.TB) *network {
	n := &network{t: t, folder: t.TempDir(), heard: make(chan string, 100), members: map[int]*Member{}, cut: map[int]bool{}, conns: map[int][]net.Conn{},
		timeout: time.Second, cargo: map[string]string{}, carried: func(int) {}}
	t.Cleanup(func() {
		for port := range n.members {
			n.stop(string(rune('a' + port - 1)))
		}
		if t.Failed() {
			n.mu.Lock()
			defer n.mu.Unlock()
			t.Log(strings.Join(n.log, "\n"))
		}
	})
	return n
}

func portOf(letter string) int { return int([]rune(letter)[0]-'a') + 1 }

func idOf(letter string) string { return strings.Repeat(letter, 40/len(letter)) }

// open opens the member with a letter.
func (n *network) open(letter string) *Member {
	n.t.Helper()
	return n.openWith(letter, func(*Options) {})
}

// openWith opens the member with a letter, with other options than the usual ones.
func (n *network) openWith(letter string, configure func(o *Options)) *Member {
	n.t.Helper()
	port, id := portOf(letter), idOf(letter)
	o := Options{
		Disk: vfs.OS{}, Path: filepath.Join(n.folder, letter+".conf"), Self: cluster.Node{Host: "h" + letter, Port: port},
		NewID: func() string {
			defer func() { id = idOf(strings.ToUpper(letter)) }()
			return id
		},
		Learn: func() {},
		Report: func() cluster.Report {
			return cluster.Report{Boot: letter, Index: n.indexOf(port), IsCopy: true, Priority: 1}
		},
		Yield:  func(context.Context) (Ending, error) { return Ending{Offset: 7}, nil },
		Resume: func() {},
		Succeed: func() error {
			return n.members[port].TakeOver(false, func(context.Context, Ending) error { return nil }, func() {})
		},
		Deliver: func(message *Message) { n.heard <- letter + string(message.Payload) },
		Vacates: func(slot int) bool { return slot != n.full[letter] },
		Carry:   n.carry,
		Release: func() {},
		TakeIn: func(cargo *Cargo) error {
			n.mu.Lock()
			defer n.mu.Unlock()
			for _, key := range cargo.Keys {
				n.cargo[letter] += string(key.Name) + " "
			}
			return nil
		},
		Dial:        func(_ context.Context, to *cluster.Node) (net.Conn, error) { return n.dial(port, to) },
		NodeTimeout: func() time.Duration { return n.timeout },
		Log: func(line string) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.log = append(n.log, letter+": "+line)
		},
	}
	configure(&o)
	m, err := Open(o)
	if err != nil {
		n.t.Fatal(err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.members[port] = m
	return m
}

// indexOf returns the index of the map that a member knows, by which it goes at once.
func (n *network) indexOf(port int) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.members[port] == nil {
		return 0 // it is being opened
	}
	known, _ := n.members[port].Map()
	return known.Index
}

// A meteredConn counts what is written.
type meteredConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c meteredConn) Write(b []byte) (int, error) {
	c.bytes.Add(int64(len(b)))
	return c.Conn.Write(b)
}

// A disguisedConn writes another greeting. Each request and each answer is one write.
type disguisedConn struct {
	net.Conn
	greeting string
}

func (c disguisedConn) Write(b []byte) (int, error) {
	_, err := c.Conn.Write([]byte(strings.Replace(string(b), ownGreeting, c.greeting, 1)))
	return len(b), err
}

// endOf returns conn as the member with a port uses it.
func (n *network) endOf(port int, conn net.Conn) net.Conn {
	if greeting, ok := n.greetings.Load(port); ok {
		conn = disguisedConn{conn, greeting.(string)}
	}
	return meteredConn{conn, &n.sent}
}

// carry sends one key for each slot, with the slot as its name.
func (n *network) carry(slots []cluster.Range, ship func(keys []Key, strings []StringKey) error) error {
	for _, r := range slots {
		for slot := r.First; slot <= r.Last; slot++ {
			n.carried(slot)
			if err := ship([]Key{{Name: fmt.Append(nil, slot)}}, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

func (n *network) dial(from int, to *cluster.Node) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var other *Member
	reached := to.Port
	for usual, m := range n.members {
		if at := m.options.Self; at.Port == to.Port && (at.Host == "" || at.Host == to.Host || at.Hostname == to.Host) {
			other, reached = m, usual
		}
	}
	if other == nil && !n.drops || n.cut[from] || n.cut[reached] || n.apart[from] != n.apart[reached] {
		return nil, errors.New("connection refused")
	}
	near, far := net.Pipe()
	if other == nil || n.silent == from || n.silent == reached {
		go io.Copy(io.Discard, far)
		return near, nil
	}
	n.conns[from], n.conns[reached] = append(n.conns[from], near), append(n.conns[reached], far)
	go other.Serve(n.endOf(reached, far))
	return n.endOf(from, near), nil
}

// setCut cuts a member off, or connects it again.
func (n *network) setCut(letter string, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[portOf(letter)] = cut
	for _, conn := range n.conns[portOf(letter)] {
		conn.Close()
	}
	n.conns[portOf(letter)] = nil
}

// partition lets some members reach only each other; none: all reach all.
func (n *network) partition(letters string) {
	n.mu.Lock()
	n.apart = map[int]bool{}
	for _, letter := range letters {
		n.apart[portOf(string(letter))] = true
	}
	n.mu.Unlock()
	for _, letter := range letters {
		n.setCut(string(letter), false) // closes its connections
	}
}

// startVoters starts members and waits until all know that the first count of them vote.
func (n *network) startVoters(letters string, count int) []*Member {
	n.t.Helper()
	members := n.start(letters)
	await(n.t, "all know the voters", func() bool {
		return !slices.ContainsFunc(members, func(m *Member) bool {
			known, _ := m.Map()
			return len(known.Nodes()) != len(members) || len(voters(m)) != count || voters(m) != voters(members[0])
		})
	})
	return members
}

func await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	eventually(t, what+": true", func() string { return fmt.Sprint(what, ": ", holds()) })
}

// awaitLeases waits until each member may decide.
func awaitLeases(t testing.TB, members ...*Member) {
	t.Helper()
	for _, m := range members {
		await(t, letterOf(m)+" has a lease", m.MayDecide)
	}
}

func letterOf(m *Member) string { return m.current.Load().ID[:1] }

// leaderOf waits until one of the members leads, and returns it and the others.
func leaderOf(t testing.TB, members []*Member) (leader *Member, others []*Member) {
	t.Helper()
	var i int
	await(t, "one leads", func() bool {
		i = slices.IndexFunc(members, func(m *Member) bool { return m.group.Load().raft.State() == raft.Leader })
		return i >= 0
	})
	return members[i], slices.Delete(slices.Clone(members), i, i+1)
}

// logs waits until a member has logged a line that begins like that.
func (n *network) logs(letter, begins string) {
	n.t.Helper()
	eventually(n.t, begins, func() string {
		n.mu.Lock()
		defer n.mu.Unlock()
		if slices.ContainsFunc(n.log, func(line string) bool { return strings.HasPrefix(line, letter+": "+begins) }) {
			return begins
		}
		return "nothing of it"
	})
}

// stop ends a member.
func (n *network) stop(letter string) {
	n.t.Helper()
	n.setCut(letter, true)
	n.mu.Lock()
	m := n.members[portOf(letter)]
	delete(n.members, portOf(letter))
	n.cut[portOf(letter)] = false
	n.mu.Unlock()
	if err := m.Close(); err != nil {
		n.t.Error(letter, err)
	}
}

// start opens members and has all meet the first, which they do one after the other.
func (n *network) start(letters string) (members []*Member) {
	n.t.Helper()
	for i, letter := range strings.Split(letters, "") {
		members = append(members, n.open(letter))
		if i > 0 {
			if err := members[i].Meet("h"+letters[:1], portOf(letters)); err != nil {
				n.t.Fatal(letter, err)
			}
		}
	}
	return members
}

// describe returns the nodes with their slots as a member knows them, by letter.
func describe(m *Member) string {
	known, _ := m.Map()
	var b strings.Builder
	for _, n := range known.Nodes() {
		fmt.Fprintf(&b, "%.1s%v ", n.ID, known.Slots(n.ID))
	}
	return strings.TrimSpace(b.String())
}

// expect waits until all members know the same.
func expect(t testing.TB, want string, members ...*Member) {
	t.Helper()
	for _, m := range members {
		eventually(t, want, func() string { return describe(m) })
	}
}

func eventually(t testing.TB, want string, look func() string) {
	t.Helper()
	for deadline := time.Now().Add(testPatience); ; time.Sleep(5 * time.Millisecond) {
		if got := look(); got == want {
			return
		} else if time.Now().After(deadline) {
			t.Fatalf("still %s, want %s", got, want)
		}
	}
}

// voters returns the letters of those who vote, as a member knows them.
func voters(m *Member) string {
	var b strings.Builder
	for _, server := range m.group.Load().raft.GetConfiguration().Configuration().Servers {
		if server.Suffrage == 0 {
			b.WriteString(string(server.ID[:1]))
		}
	}
	return b.String()
}

// change has a member make a change. If elections, which a slow machine causes, leave it open whether a change was made, it is made again.
func change(t testing.TB, m *Member, c *cluster.Change) {
	t.Helper()
	err := m.Change(c)
	for wasOpen := false; err == errUnknown || wasOpen && err != nil && strings.HasSuffix(err.Error(), "is already busy"); err = m.Change(c) {
		if wasOpen = err == errUnknown; !wasOpen {
			return
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

func addSlots(by string, first, last int) *cluster.Change {
	return &cluster.Change{Action: cluster.AddSlots, By: idOf(by), Slots: []cluster.Range{{First: first, Last: last}}}
}
