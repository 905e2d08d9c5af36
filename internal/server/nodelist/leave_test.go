package nodelist

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"testing"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/network"
)

type fixedMap struct {
	Member
	topology *cluster.Topology
}

func (m fixedMap) Map() (*cluster.Topology, string) { return m.topology, "me" }

func (m fixedMap) Voters() (ids []string) {
	for _, n := range m.topology.Nodes() {
		ids = append(ids, n.ID)
	}
	return ids
}

func (fixedMap) Reach(ctx context.Context, to *cluster.Node, dial func(context.Context, *cluster.Node) (net.Conn, error)) (net.Conn, error) {
	return dial(ctx, to)
}

// quietLog returns a logger that writes to a temporary file.
func quietLog(t *testing.T) *logging.Logger {
	c := config.Default()
	c.LogFile = filepath.Join(t.TempDir(), "log")
	log, err := logging.New(&c)
	if err != nil {
		t.Fatal(err)
	}
	return log
}

// fakeNode answers each INFO with the next result of tell.
func fakeNode(t *testing.T, tell func() state) address {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				if lines.Text() == "cluster" {
					text := fmt.Sprintf("# Cluster\r\n%s:%s\r\n", InfoField, tell())
					fmt.Fprintf(conn, "$%d\r\n%s\r\n", len(text), text)
				}
			}
			conn.Close()
		}
	}()
	return address{"127.0.0.1", listener.Addr().(*net.TCPAddr).Port}
}

// TestTwoNodesDoNotLeaveTogether: an earlier node gets its signal just after it has answered "up". It
// then sees this node wait and goes first, so this one must not.
func TestTwoNodesDoNotLeaveTogether(t *testing.T) {
	stop, asked := make(chan struct{}), 0
	earlier := fakeNode(t, func() state {
		switch asked++; asked {
		case 1:
			return up
		case 3:
			close(stop)
		}
		return leaving
	})
	nodes := []address{earlier, {"127.0.0.1", 1}, fakeNode(t, func() state { return up })}
	topology := cluster.New(cluster.Node{ID: "me"})
	for _, at := range []address{nodes[0], nodes[2]} {
		joins := &cluster.Node{ID: at.String(), Host: at.host, Port: at.port}
		var err error
		if topology, err = topology.Apply(&cluster.Change{Action: cluster.Join, Joins: joins}, 1); err != nil {
			t.Fatal(err)
		}
	}
	c := config.Default()
	l := &List{layout: layout{nodes: nodes, self: 1, masters: 1}, Options: Options{
		Config:      func() *config.Config { return &c },
		Log:         quietLog(t),
		Network:     network.OS{},
		Member:      fixedMap{topology: topology},
		IsLoading:   func() bool { return false },
		IsInService: func() bool { return true },
	}}
	if l.AwaitOthers(stop, NoLimit) {
		t.Error("both leave")
	}
}
