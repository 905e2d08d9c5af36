package netio

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// ListenTCP listens on a port of one address; * means all IPv4 addresses, and ::* all IPv6 addresses. As in Redis, an address
// is IPv6 only if it contains a colon, and a name stands for its IPv4 address. An IPv6 socket accepts only IPv6: otherwise ::
// would also take the connections of 0.0.0.0, and the two could not be open at the same time.
func ListenTCP(host string, port, backlog int) (net.Listener, error) {
	network := "tcp4"
	if strings.Contains(host, ":") {
		network = "tcp6"
	}
	switch host {
	case "*", "::*":
		host = ""
	case "":
		return nil, &net.DNSError{IsNotFound: true} // net.Listen would listen on all addresses
	}
	// Package net would listen with Multipath TCP, which makes each ordinary connection cost more,
	// and passes on only some of a listener's options. A client that offers it falls back to TCP.
	var plain net.ListenConfig
	plain.SetMultipathTCP(false)
	listener, err := plain.Listen(context.Background(), network, net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return nil, err
	}
	if err := setBacklog(listener, backlog); err != nil {
		listener.Close()
		return nil, err
	}
	return listener, nil
}

// IsForeignFamily reports whether listening failed because the machine does not support the address family.
func IsForeignFamily(err error) bool {
	return slices.ContainsFunc([]error{syscall.EAFNOSUPPORT, syscall.EPFNOSUPPORT, syscall.EPROTONOSUPPORT, syscall.ESOCKTNOSUPPORT,
		syscall.ENOPROTOOPT}, func(number error) bool { return errors.Is(err, number) })
}

// ListenUnix listens on a path. It removes a socket that a dead server has left there, but not that of a running server. The
// caller must remove the new socket at the end.
func ListenUnix(path string) (net.Listener, error) {
	listener, err := net.Listen("unix", path)
	if err == nil {
		listener.(*net.UnixListener).SetUnlinkOnClose(false) // the descriptor outlives the Listener: see Poller.Accept
		return listener, nil
	}
	alive, dialErr := net.Dial("unix", path)
	if dialErr == nil {
		alive.Close()
	}
	if !errors.Is(dialErr, syscall.ECONNREFUSED) { // a full backlog or missing permissions do not mean that the server is dead
		return nil, err
	}
	if info, statErr := os.Lstat(path); statErr != nil || info.Mode()&os.ModeSocket == 0 {
		return nil, err
	}
	if removeErr := os.Remove(path); removeErr != nil {
		return nil, err
	}
	return ListenUnix(path)
}
