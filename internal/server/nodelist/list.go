package nodelist

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/network"
)

const (
	// pollInterval is the pause between two looks at the other nodes.
	pollInterval = 250 * time.Millisecond
	// logInterval is the least time between two lines about one wait, whose reason can keep changing.
	logInterval = 5 * time.Second
)

// A Member keeps a node's map of its cluster, as consensus.Member does.
type Member interface {
	Map() (current *cluster.Topology, self string)
	Meet(host string, port int) error
	Change(*cluster.Change) error
	Voters() []string
	Reach(ctx context.Context, to *cluster.Node, dial func(context.Context, *cluster.Node) (net.Conn, error)) (net.Conn, error)
}

// Options are what a List needs of a server. Its functions are called from many goroutines.
type Options struct {
	Config  func() *config.Config
	Log     *logging.Logger
	Member  Member
	Network network.Network

	IsLoading func() bool
	IsEnding  func() bool // a shutdown has begun, and can no longer fail
	HasKeys   func() bool
	// IsInService reports whether the node has a lease and, as a replica, a link to its master.
	IsInService func() bool
	// ShowMap returns once calls go by the latest map.
	ShowMap func()
	// HandOver asks a replica to take over from this master, and reports whether one has.
	HandOver func(context.Context) bool
}

// A List is cluster-nodes, as one of its nodes sees it.
type List struct {
	Options
	layout

	obstacle atomic.Pointer[string] // why the node has no role yet; nil once it has one
	shutdown atomic.Pointer[state]  // waiting or leaving, once it is asked to stop
}

// A layout says which role each node is meant to have.
type layout struct {
	nodes   []address
	self    int // this node's index
	masters int // as many groups of consecutive nodes, each a master and its replicas
}

// An address is an entry of the list: a node's IP address or announced hostname, and its port.
type address struct {
	host string
	port int
}

func (a address) String() string { return net.JoinHostPort(a.host, strconv.Itoa(a.port)) }

// names reports whether a node of the map is at this address.
func (a address) names(n *cluster.Node) bool {
	if a.port != n.Port && a.port != n.TLSPort {
		return false
	}
	if ip := net.ParseIP(a.host); ip != nil {
		return ip.Equal(net.ParseIP(n.Host))
	}
	return strings.EqualFold(a.host, n.Hostname)
}

// New returns the list of a valid configuration, or nil if that has none. self is where others
// reach this node.
func New(o Options, self *cluster.Node) (*List, error) {
	c := o.Config()
	if c.ClusterNodes == "" {
		return nil, nil
	}
	l := &List{Options: o, layout: layout{masters: c.ClusterMasters}}
	for entry := range strings.FieldsSeq(c.ClusterNodes) {
		host, port, _ := net.SplitHostPort(entry)
		number, _ := strconv.Atoi(port)
		l.nodes = append(l.nodes, address{host, number})
	}
	if l.self = slices.IndexFunc(l.nodes, func(a address) bool { return a.names(self) }); l.self < 0 {
		return nil, fmt.Errorf("cluster-nodes lacks this node: one entry must have its port %d, and its "+
			"cluster-announce-hostname, cluster-announce-ip or first bind address", self.PortFor(c.TLSCluster))
	}
	l.obstacle.Store(new("it has just started"))
	return l, nil
}

// repeat calls try until that returns nil or stop is closed, and logs why it has to wait. It
// reports whether try has succeeded.
func (l *List) repeat(stop <-chan struct{}, purpose string, try func(context.Context) error) bool {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	var logged string
	var loggedAt time.Time
	for {
		err := try(ctx)
		if err == nil || ctx.Err() != nil {
			return err == nil
		}
		if err.Error() != logged && time.Since(loggedAt) >= logInterval {
			logged, loggedAt = err.Error(), time.Now()
			l.Log.Warning("Waiting to %s: %s", purpose, logged)
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return false
		}
	}
}
