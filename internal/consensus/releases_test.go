package consensus

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/version"
)

const ownGreeting = `"Version":4,"Release":"` + version.Number + `"`

// openAs opens a member whose greeting has another Version and Release.
func (n *network) openAs(letter, greeting string) *Member {
	n.greetings.Store(portOf(letter), greeting)
	return n.open(letter)
}

func (n *network) countLogged(text string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return strings.Count(strings.Join(n.log, "\n"), text)
}

func refusalOf(node, release string) string { return OldNode{Name: node, Release: release}.Error() }

// TestNodeAmongOtherReleases restarts c in a cluster whose other nodes have another release.
func TestNodeAmongOtherReleases(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct{ greeting, refusedAs string }{
		"an older bus":     {`"Version":3`, "1.0.0 or earlier"},
		"no name":          {`"Version":4`, "1.0.0 or earlier"},
		"an older release": {`"Version":4,"Release":"0.10.0"`, "0.10.0"},
		"the last release": {`"Version":4,"Release":"` + version.Previous + `"`, ""},
		"a later one":      {`"Version":4,"Release":"100.0.0"`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				n := newNetwork(t)
				n.startVoters("abc", 3)
				for _, letter := range []string{"a", "b", "c"} {
					n.stop(letter)
				}
				a, c := n.openAs("a", row.greeting), n.open("c")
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

// The others go on without an old node, and report it only while it runs.
func TestOldNodeThatReturns(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.startVoters("abc", 3)
		n.stop("c")
		c := n.openAs("c", `"Version":4`)
		awaitLeases(t, members[:2]...)
		change(t, members[0], addSlots("a", 0, 0))
		time.Sleep(testPatience)
		if known, _ := c.Map(); len(known.Slots(idOf("a"))) > 0 || c.HasHadLease() {
			t.Error("c has got the Raft log or a lease")
		}
		reports := func() int { return len(members[0].OldNodes()) + len(members[1].OldNodes()) }
		if reports() == 0 {
			t.Error("nobody reports c")
		}

		n.stop("c")
		await(t, "the stopped node is no longer reported", func() bool { return reports() == 0 })
	})
}

func TestOldNodeCannotJoin(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		a, b := n.open("a"), n.openAs("b", `"Version":3`)
		want := "ERR " + refusalOf("hb:2", "1.0.0 or earlier")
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
		if want := "ERR " + refusalOf("hb:2", "1.0.0 or earlier"); err != nil || a.Refused != want || len(n.heard) > 0 {
			t.Errorf("a message gets %+v, %v and is delivered %d times, want only %q", a, err, len(n.heard), want)
		}
	})
}
