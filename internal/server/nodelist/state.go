package nodelist

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/resp"
)

// InfoField is the field of INFO cluster that has a node's state.
const InfoField = "cluster_node_state"

// A state is what a node tells the others of itself.
type state string

const (
	loading  state = "loading"  // it does not know yet whether it has keys
	empty    state = "empty"    // it is in no cluster
	first    state = "first"    // it is in no cluster, and would found one
	hasKeys  state = "has-keys" // it is in no cluster, and has keys that joining one would lose
	down     state = "down"     // it is in a cluster, but lacks a role, a lease or its master
	up       state = "up"
	waiting  state = "waiting" // it was asked to stop, and waits for the others
	leaving  state = "leaving" // it is shutting down
	unlisted state = ""        // it answers, but has no cluster-nodes
	silent   state = "silent"  // it does not answer
)

// askTimeout is how long a node may take to tell its state.
const askTimeout = 2 * time.Second

// State returns this node's state, for InfoField.
func (l *List) State() string {
	if l.IsEnding() {
		return string(leaving)
	}
	if s := l.shutdown.Load(); s != nil {
		return string(*s)
	}
	return string(l.state())
}

// state is State without regard to a shutdown.
func (l *List) state() state {
	if l.IsLoading() {
		return loading
	}
	switch belongs := isInCluster(l.Member.Map()); {
	case !belongs && l.HasKeys():
		return hasKeys
	case !belongs && l.self == 0:
		return first
	case !belongs:
		return empty
	case l.obstacle.Load() != nil || !l.IsInService():
		return down
	}
	return up
}

// isInCluster reports whether a node knows another, or has founded a cluster by taking slots.
func isInCluster(t *cluster.Topology, self string) bool {
	return len(t.Nodes()) > 1 || len(t.Slots(self)) > 0
}

// An answer is the state of another node.
type answer struct {
	address
	index int           // in the list
	node  *cluster.Node // that alone may answer; nil: whoever is at the address
	state state
	ip    string // at which it has answered
	err   error  // why it is silent
	peerRole
}

// obstacle returns the answer as a reason to wait.
func (a answer) obstacle() error {
	switch a.state {
	case silent:
		return fmt.Errorf("%s does not answer: %w", a.address, a.err)
	case unlisted:
		return fmt.Errorf("%s was started without cluster-nodes", a.address)
	case empty, first:
		return fmt.Errorf("%s is in no cluster", a.address)
	case hasKeys:
		return fmt.Errorf("%s is in no cluster, but has keys", a.address)
	}
	return fmt.Errorf("%s is %s", a.address, a.state)
}

// askOthers returns the states of whoever is at the other addresses, in the order of the list.
func (l *List) askOthers(ctx context.Context) (answers []answer) {
	for i, at := range l.nodes {
		if i != l.self {
			answers = append(answers, answer{address: at, index: i})
		}
	}
	return l.askAll(ctx, answers)
}

// askMembers returns the states of the other nodes of a map that are in the list, in the order of the
// list. It finds them as the cluster bus does, because their names may be gone or outdated.
func (l *List) askMembers(ctx context.Context, t *cluster.Topology, self string) (answers []answer) {
	for i, at := range l.nodes {
		nodes := nodesAt(t, self, at)
		if i == l.self || len(nodes) == 0 {
			continue // the list still has the nodes that were removed since this one has started
		}
		// A node that has lost its disk may be in the map twice, and its old ID has failed.
		running := max(0, slices.IndexFunc(nodes, func(n *cluster.Node) bool { return !n.Failed }))
		answers = append(answers, answer{address: at, index: i, node: nodes[running]})
	}
	return l.askAll(ctx, answers)
}

// askAll fills in the answers, all at once, and returns them.
func (l *List) askAll(ctx context.Context, answers []answer) []answer {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var asked sync.WaitGroup
	for i := range answers {
		asked.Go(func() {
			a := &answers[i]
			if a.err = l.ask(ctx, a); a.err != nil {
				a.state = silent
			}
		})
	}
	asked.Wait()
	return answers
}

// maxInfoBytes is ample for INFO cluster.
const maxInfoBytes = 4 << 10

// ask fills in an answer. It logs in as the cluster bus does.
func (l *List) ask(ctx context.Context, a *answer) error {
	c := l.Config()
	conn, err := l.connect(ctx, a)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	a.ip, _, _ = net.SplitHostPort(conn.RemoteAddr().String())
	in := bufio.NewReader(io.LimitReader(conn, maxInfoBytes))
	if err := peer.LogInAsPeer(conn, in, c); err != nil {
		return err
	}
	if _, err := conn.Write(resp.AppendCommand(nil, []string{"INFO", "cluster"})); err != nil {
		return fmt.Errorf("INFO: %w", err)
	}
	reply, err := resp.ReadReply(in)
	if err != nil {
		return fmt.Errorf("INFO: %w", err)
	} else if reply.Kind != resp.BulkReply {
		return fmt.Errorf("INFO: %w", peer.AnsweredError(reply.Text))
	}
	a.state = state(resp.ParseInfo(reply.Text).Fields[InfoField])
	return nil
}

// connect connects to the node that is to give an answer.
func (l *List) connect(ctx context.Context, a *answer) (net.Conn, error) {
	c := l.Config()
	if a.node == nil {
		return peer.DialServer(ctx, l.Network, c, a.address.String(), c.TLSCluster)
	}
	return l.Member.Reach(ctx, a.node, func(ctx context.Context, at *cluster.Node) (net.Conn, error) {
		return peer.DialServer(ctx, l.Network, c, address{at.Host, at.PortFor(c.TLSCluster)}.String(), c.TLSCluster)
	})
}
