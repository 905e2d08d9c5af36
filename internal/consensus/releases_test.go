package consensus

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/version"
)

// A disguise makes a member state another release.
type disguise struct {
	greeting string // in place of its Version and Release
	profile  string // the release in its profile
}

const (
	ownGreeting     = `"Version":4,"Release":"` + version.Number + `"`
	unnamedGreeting = `"Version":4`
)

func profileOf(release string) string { return fmt.Sprintf(`{"Version":%q}`, release) }

// openAs opens a member in a disguise. It has no profile until hasProfile returns true.
func (n *network) openAs(letter string, d disguise, hasProfile func() bool) *Member {
	n.greetings.Store(portOf(letter), d.greeting)
	return n.openWith(letter, func(o *Options) {
		o.HearProfile = func(*cluster.Node, string) {}
		o.Profile = func() string {
			if !hasProfile() {
				return ""
			}
			return profileOf(d.profile)
		}
	})
}

func always() bool { return true }

func (n *network) countLogged(text string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return strings.Count(strings.Join(n.log, "\n"), text)
}

func refusalOf(node, release string) string { return OldNode{Name: node, Release: release}.Error() }

// TestNodeAmongOtherReleases restarts c in a cluster whose other nodes have another release.
func TestNodeAmongOtherReleases(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		disguise
		refusedAs string
	}{
		"an older bus":        {disguise{`"Version":3`, ""}, "0.7.0 or earlier"},
		"older by profile":    {disguise{unnamedGreeting, "0.9.0"}, "0.9.0"},
		"older by greeting":   {disguise{`"Version":4,"Release":"0.10.0"`, version.Number}, "0.10.0"},
		"the last by profile": {disguise{unnamedGreeting, version.Previous}, ""},
		"a later one":         {disguise{`"Version":4,"Release":"100.0.0"`, ""}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				n := newNetwork(t)
				n.startVoters("abc", 3)
				for _, letter := range []string{"a", "b", "c"} {
					n.stop(letter)
				}
				a, c := n.openAs("a", row.disguise, always), n.open("c")
				if row.refusedAs == "" {
					awaitLeases(t, a, c)
					return
				}
				time.Sleep(testPatience)
				if a.HasHadLease() || c.HasHadLease() {
					t.Error("the two releases have formed a majority")
				}
				want := refusalOf("ha:1", row.refusedAs)
				if got := fmt.Sprint(c.OldNodes()); got != "["+want+"]" || n.countLogged("c: "+want) != 1 {
					t.Errorf("c has refused %s, and logged that %d times, want %q once", got, n.countLogged("c: "+want), want)
				}
				if n.countLogged("c: "+noMajority) > 0 {
					t.Error("c advises a recovery")
				}
				_, toNew := a.dialRaft(t.Context(), idOf("c"))
				_, toOld := c.Connect(t.Context(), new(addressOf("a")), func(at *cluster.Node) (net.Conn, error) { return n.dial(portOf("c"), at) })
				for what, err := range map[string]error{
					"a dials c": toNew, "c dials a": toOld, "c meets a": c.Meet("ha", 1), "c recovers": c.Recover(func() {}),
				} {
					if !strings.Contains(fmt.Sprint(err), want) {
						t.Errorf("%s: got %v, want %q", what, err, want)
					}
				}

				n.stop("a")
				n.greetings.Delete(portOf("a"))
				awaitLeases(t, n.open("a"), c)
				if old := c.OldNodes(); len(old) > 0 {
					t.Errorf("after the upgrade of a, c still reports %v", old)
				}
			})
		})
	}
}

// A node that has not told its release yet is accepted, and loses its connections once it does.
func TestOldNodeThatTellsLate(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.startVoters("abc", 3)
		n.stop("c")
		var hasProfile atomic.Bool
		c := n.openAs("c", disguise{unnamedGreeting, "0.9.0"}, hasProfile.Load)
		awaitLeases(t, c)

		hasProfile.Store(true)
		c.ExchangeProfiles(profileOf("0.9.0"), time.Second)
		await(t, "c has lost its lease", func() bool { return !c.MayDecide() })
		awaitLeases(t, members[:2]...)
		change(t, members[0], addSlots("a", 0, 0))
		time.Sleep(testPatience)
		if known, _ := c.Map(); len(known.Slots(idOf("a"))) > 0 {
			t.Error("c still gets the Raft log")
		}

		n.stop("c")
		await(t, "the stopped node is no longer reported", func() bool { return len(members[0].OldNodes())+len(members[1].OldNodes()) == 0 })
	})
}

func TestOldNodeCannotJoin(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		a, b := n.open("a"), n.openAs("b", disguise{`"Version":3`, ""}, always)
		want := "ERR " + refusalOf("hb:2", "0.7.0 or earlier")
		for what, err := range map[string]error{"a meets b": a.Meet("hb", 2), "b meets a": b.Meet("ha", 1)} {
			if fmt.Sprint(err) != want {
				t.Errorf("%s: got %v, want %q", what, err, want)
			}
		}
		expect(t, "a[]", a)
	})
}

// Release 0.2.0 sends requests without a greeting.
func TestNodeWithoutGreeting(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		n.startVoters("ab", 1)
		n.stop("b")
		conn, err := n.dial(portOf("b"), new(addressOf("a")))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "%c%s", firstByte, idOf("b"))
		a, err := newLink(conn).ask(t.Context(), &request{Message: &Message{}})
		if want := "ERR " + refusalOf("hb:2", "0.7.0 or earlier"); err != nil || a.Refused != want || len(n.heard) > 0 {
			t.Errorf("a message gets %+v, %v and is delivered %d times, want only %q", a, err, len(n.heard), want)
		}
	})
}

// Release 0.8.0 greets like 1.0.0, and refuses the request for a profile.
func TestNodeWithoutProfiles(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		a, peer := newNetwork(t).open("a"), &greeting{Version: busVersion, Node: addressOf("b"), Process: "first"}
		near, far := net.Pipe()
		go func() {
			if _, err := newLink(far).receive(); err == nil {
				_ = newLink(far).reply(&answer{Refused: "ERR This node does not know what it is asked"})
			}
		}()
		if err := a.askRelease(t.Context(), newLink(near), peer); err != nil || a.releases.of(peer) != "0.8.0" {
			t.Errorf("got the release %q and %v, want 0.8.0", a.releases.of(peer), err)
		}
		if peer.Process = "second"; a.releases.of(peer) != "" {
			t.Errorf("after a restart, the node still counts as %q", a.releases.of(peer))
		}
	})
}
