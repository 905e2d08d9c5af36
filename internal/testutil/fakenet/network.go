package fakenet

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// Latency is how long anything takes from one host to another.
const Latency = 100 * time.Microsecond

// A Network connects hosts. It belongs to the synctest bubble in which New has made it.
type Network struct {
	mu        sync.Mutex // also guards the hosts, listeners and connections
	listeners map[netip.AddrPort]*listener
	conns     map[*conn]bool // the open ones
	names     map[string]netip.Addr
	cut       map[route]bool
	lastPort  uint16

	lookUpsHang atomic.Bool
}

type route struct{ from, to netip.Addr }

// New returns a network that knows only the name localhost.
func New() *Network {
	return &Network{
		listeners: map[netip.AddrPort]*listener{},
		conns:     map[*conn]bool{},
		names:     map[string]netip.Addr{"localhost": netip.MustParseAddr("127.0.0.1")},
		cut:       map[route]bool{},
	}
}

// SetName makes a name resolve to an IP address.
func (n *Network) SetName(name, ip string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = netip.MustParseAddr(ip)
}

// RemoveName makes a name unknown.
func (n *Network) RemoveName(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.names, name)
}

// HangLookUps makes every later lookup of a name wait until its context ends.
func (n *Network) HangLookUps() { n.lookUpsHang.Store(true) }

// Cut stops what one IP address sends to another. The other direction of open connections still
// works, but neither side can connect to the other.
func (n *Network) Cut(from, to string) { n.setCut(from, to, true) }

// Heal undoes Cut.
func (n *Network) Heal(from, to string) { n.setCut(from, to, false) }

func (n *Network) setCut(from, to string, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[route{netip.MustParseAddr(from), netip.MustParseAddr(to)}] = cut
	for c := range n.conns {
		c.changed.Broadcast()
	}
}

// nextPort returns an ephemeral port.
func (n *Network) nextPort() uint16 {
	const first = 1 << 15
	n.lastPort = max(first, n.lastPort+1)
	return n.lastPort
}
