package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/resp"
)

var (
	commands = command.NewTable()
	self     = strings.Repeat("a", 40)
	other    = strings.Repeat("b", 40)
	ids      = strings.NewReplacer("SELF", self, "OTHER", other) // in commands and replies
)

// A fixture is a node whose member is alone, and the Caller of its commands. It fails the test if a
// callback is used where it could deadlock a server.
type fixture struct {
	Node
	t                                *testing.T
	inStep, isTLS, isReplica, linkUp bool
	inBackground                     bool
	calls                            []string
}

func newFixture(t *testing.T) *fixture {
	disk, id := vfstest.NewDisk(1), self
	member, err := consensus.Open(consensus.Options{
		Disk: disk, Path: "nodes.conf", Self: cluster.Node{Host: "127.0.0.1", Port: 7000, TLSPort: 8000},
		NewID: func() string {
			defer func() { id = strings.Repeat("c", 40) }()
			return id
		},
		Learn:       func() {},
		NodeTimeout: func() time.Duration { return time.Second },
		Dial:        func(context.Context, *cluster.Node) (net.Conn, error) { return nil, errors.New("no network") },
		Vacates:     func(int) bool { return true },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { member.Close() })
	f := &fixture{t: t}
	f.Node = Node{
		Network: network.OS{},
		Member:  member, Shards: shard.NewForSlots(2),
		ShownView: func() *cluster.View {
			current, id := member.Map()
			return cluster.NewView(current, id, cluster.Rules{Endpoint: cluster.ByIP})
		},
		LinkState: func() (bool, bool) { return f.isReplica, f.linkUp },
		ShowMap:   func() { f.waitForShards("ShowMap") },
		Flush:     func() { f.waitForShards("Flush") },

		CheckOtherDatabases: func() error { return nil },
		CatchUp:             func(context.Context, consensus.Ending) error { f.waitForShards("CatchUp"); return nil },
	}
	return f
}

// withOther adds a master with the slots from 10000 on. It is only in the map, and can't be reached.
func (f *fixture) withOther() *fixture {
	f.change(cluster.Change{Action: cluster.Join, Joins: &cluster.Node{ID: other, Host: "127.0.0.1", Port: 7001},
		Slots: []cluster.Range{{First: 10000, Last: 16383}}})
	return f
}

func (f *fixture) change(c cluster.Change) {
	f.t.Helper()
	if err := f.Member.Change(&c); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) store(names ...string) {
	for _, name := range names {
		key := f.Shards.Key(0, []byte(name))
		f.Shards.EngineOf(key).Store(key, 1_800_000_000e9)
	}
}

func (f *fixture) waitForShards(name string) {
	if !f.inBackground || f.inStep {
		f.t.Errorf("%s is called on the loop or within a step", name)
	}
	f.calls = append(f.calls, name)
}

func (f *fixture) onLoop() {
	if f.inBackground {
		f.t.Error("work in the background uses the Caller")
	}
}

func (f *fixture) InBackground(_ [][]byte, w *resp.Writer, work func() func(*resp.Writer)) {
	f.onLoop()
	f.calls, f.inBackground = append(f.calls, "background"), true
	reply := work()
	f.inBackground = false
	reply(w)
}

func (f *fixture) Exclusively(shards []int, step func()) {
	f.onLoop()
	f.calls = append(f.calls, fmt.Sprint("shards", shards))
	step()
}

func (f *fixture) InStep() bool { f.onLoop(); return f.inStep }
func (f *fixture) IsTLS() bool  { f.onLoop(); return f.isTLS }

func (f *fixture) RefusesInStep(w *resp.Writer) bool {
	if f.InStep() {
		w.Error("ERR in a step")
	}
	return f.inStep
}

// reply runs a subcommand of CLUSTER.
func (f *fixture) reply(line string) string {
	f.t.Helper()
	args := unittest.Words("CLUSTER " + ids.Replace(line))
	row := commands.Find(args)
	if !row.Takes(len(args)) {
		f.t.Fatalf("%s: wrong number of arguments", line)
	}
	f.calls = nil
	return unittest.Reply(f.t, func(w *resp.Writer) { Handlers[row.FullName()](Call{Node: &f.Node, Caller: f}, args, w) })
}

// A step is a subcommand, its reply, and the callbacks that it uses, in order.
type step struct{ command, reply, calls string }

const (
	changed = "background ShowMap"
	refused = "background" // by the member
)

func (f *fixture) run(steps []step) {
	f.t.Helper()
	for _, s := range steps {
		if got, want := f.reply(s.command), ids.Replace(s.reply); got != want {
			f.t.Errorf("%s:\n got %s\nwant %s", s.command, got, want)
		}
		if got := strings.Join(f.calls, " "); got != s.calls {
			f.t.Errorf("%s: got calls %q, want %q", s.command, got, s.calls)
		}
	}
}

// expectSlots checks this node's slots and open moves, as CLUSTER NODES shows them.
func (f *fixture) expectSlots(want string) {
	f.t.Helper()
	view := f.ShownView()
	_, got, _ := strings.Cut(view.NodeLine(view.Self, false), "connected")
	if got, want := strings.TrimSpace(got), ids.Replace(want); got != want {
		f.t.Errorf("got slots %q, want %q", got, want)
	}
}
