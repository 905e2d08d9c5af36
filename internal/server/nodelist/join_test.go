package nodelist

import (
	"testing"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/internal/slot"
)

// loneMember is the only node of its cluster, so its changes need no vote.
type loneMember struct{ fixedMap }

func (m *loneMember) Change(c *cluster.Change) (err error) {
	m.topology, err = m.topology.Apply(c, 0)
	return err
}

// A node that is ready before its loops know of its slots would answer CLUSTERDOWN.
func TestNodeServesItsSlotsBeforeItIsReady(t *testing.T) {
	member, served := &loneMember{fixedMap{topology: cluster.New(cluster.Node{ID: "me"})}}, 0
	c := config.Default()
	c.ClusterNodes = "127.0.0.1:1"
	var l *List
	l, err := New(Options{
		Config:  func() *config.Config { return &c },
		Log:     quietLog(t),
		Network: network.OS{},
		Member:  member,
		HasKeys: func() bool { return false },
		ShowMap: func() {
			if l.Obstacle() == "" {
				t.Error("the node is ready already")
			}
			served = len(cluster.SlotsOf(member.topology.Slots("me")))
		},
	}, &cluster.Node{Host: "127.0.0.1", Port: 1})
	if err != nil {
		t.Fatal(err)
	}
	l.Join(t.Context().Done())
	if l.Obstacle() != "" || served != slot.Count {
		t.Errorf("the node serves %d slots, and its obstacle is %q", served, l.Obstacle())
	}
}
