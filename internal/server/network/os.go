package network

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"

	"github.com/cellserver/cellserver/internal/netio"
)

// OS is the operating system's network.
type OS struct{}

// Listen is netio.ListenTCP.
func (OS) Listen(host string, port, backlog int) (net.Listener, error) {
	return netio.ListenTCP(host, port, backlog)
}

// Dial connects from the address of bind-source-addr. As in Redis, the system chooses another one where that
// cannot be used.
func (OS) Dial(ctx context.Context, source, address string) (net.Conn, error) {
	if ip, err := netip.ParseAddr(source); err == nil {
		dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0))}
		conn, err := dialer.DialContext(ctx, "tcp", address)
		_, otherFamily := errors.AsType[*net.AddrError](err)
		call, failed := errors.AsType[*os.SyscallError](err)
		if !otherFamily && (!failed || call.Syscall != "bind") {
			return conn, err
		}
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}

// LookUp asks the system's resolver.
func (OS) LookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}
