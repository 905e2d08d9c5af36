package fakenet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// A Host is one process on the network. It implements network.Network.
type Host struct {
	network *Network
	ip      netip.Addr
	killed  bool
}

// NewHost returns a host with an IP address, which other hosts may have too.
func (n *Network) NewHost(ip string) *Host { return &Host{network: n, ip: netip.MustParseAddr(ip)} }

// Kill closes the host's listeners and connections, as the end of a process does. What it has written
// still arrives. It can never connect again.
func (h *Host) Kill() {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	h.killed = true
	for _, l := range n.listeners {
		if l.host == h {
			l.close()
		}
	}
	for c := range n.conns {
		if c.host == h {
			c.close()
		}
	}
}

// LookUp resolves a name or an IP address.
func (h *Host) LookUp(ctx context.Context, name string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(name); err == nil {
		return []netip.Addr{ip}, nil
	}
	if h.network.lookUpsHang.Load() {
		<-ctx.Done()
		return nil, &net.DNSError{Err: "i/o timeout", Name: name, IsTimeout: true}
	}
	time.Sleep(2 * Latency)
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if ip, found := h.network.names[name]; found {
		return []netip.Addr{ip}, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
}

// Listen listens on the host's only address. Port 0 chooses a port.
func (h *Host) Listen(_ string, port, _ int) (net.Listener, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if port == 0 {
		port = int(n.nextPort())
	}
	address := netip.AddrPortFrom(h.ip, uint16(port))
	if n.listeners[address] != nil {
		return nil, opError("listen", address, os.NewSyscallError("bind", syscall.EADDRINUSE))
	}
	n.listeners[address] = &listener{host: h, address: address, changed: sync.NewCond(&n.mu)}
	return n.listeners[address], nil
}

// resendAfter is how long TCP waits before it repeats an attempt to connect.
const resendAfter = time.Second

// Dial connects from the host's only address. While the route is cut, it waits.
func (h *Host) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	to, err := h.resolve(ctx, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	for wait := 2 * Latency; ; wait = resendAfter {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, opError("dial", to, ctx.Err())
		}
		if c, err := h.connect(to); c != nil || err != nil {
			return c, err
		}
	}
}

func (h *Host) resolve(ctx context.Context, address string) (netip.AddrPort, error) {
	name, digits, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return netip.AddrPort{}, err
	}
	ips, err := h.LookUp(ctx, name)
	if err != nil {
		return netip.AddrPort{}, err
	}
	return netip.AddrPortFrom(ips[0], uint16(port)), nil
}

// connect returns neither a connection nor an error if no answer comes.
func (h *Host) connect(to netip.AddrPort) (net.Conn, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[to]
	switch {
	case h.killed:
		return nil, opError("dial", to, net.ErrClosed)
	case n.cut[route{h.ip, to.Addr()}] || n.cut[route{to.Addr(), h.ip}]:
		return nil, nil
	case l == nil:
		return nil, opError("dial", to, os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	dialed, accepted := h.newConn(netip.AddrPortFrom(h.ip, n.nextPort())), l.host.newConn(to)
	dialed.peer, accepted.peer = accepted, dialed
	l.backlog = append(l.backlog, accepted)
	l.changed.Broadcast()
	return dialed, nil
}

func opError(op string, address netip.AddrPort, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: net.TCPAddrFromAddrPort(address), Err: err}
}
