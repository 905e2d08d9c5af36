package listen

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/network"
)

// An Error says why the server can't listen as configured. Its text is the explanation, and Summary is the last line of the
// log. Both are in Redis's words, because tools that start a server look for them in its output.
type Error struct{ text, Summary string }

func (e *Error) Error() string { return e.text }

// Listeners holds the sockets that a server listens on.
type Listeners struct {
	Plain   []net.Listener // of port and unixsocket
	TLS     []net.Listener // of tls-port
	Metrics []net.Listener // of metrics-port

	Standalone, StandaloneTLS []net.Listener // of standalone-port and tls-standalone-port

	path   string      // of the Unix socket
	socket os.FileInfo // the Unix socket that this server created; nil: none
}

// Open opens all configured addresses, or none. It calls loadTLS before it opens tls-port.
func Open(on network.Network, config *config.Config, log *logging.Logger, loadTLS func() error) (*Listeners, error) {
	l := &Listeners{path: config.UnixSocket}
	if err := l.listenEverywhere(on, config, log, loadTLS); err != nil {
		l.CloseAll()
		return nil, err
	}
	return l, nil
}

func (l *Listeners) listenEverywhere(on network.Network, config *config.Config, log *logging.Logger, loadTLS func() error) (err error) {
	if l.Plain, err = listenTCP(on, config, log, config.Bind, config.Port, "TCP", "port"); err != nil {
		return err
	}
	if config.TLSPort != 0 {
		if err := loadTLS(); err != nil {
			return err
		}
		if l.TLS, err = listenTCP(on, config, log, config.Bind, config.TLSPort, "TLS", "tls-port"); err != nil {
			return err
		}
	}
	l.Standalone, err = listenTCP(on, config, log, config.Bind, config.StandalonePort, "TCP", "standalone-port")
	if err != nil {
		return err
	}
	l.StandaloneTLS, err = listenTCP(on, config, log, config.Bind, config.TLSStandalonePort, "TLS", "tls-standalone-port")
	if err != nil {
		return err
	}
	if l.Metrics, err = listenTCP(on, config, log, config.MetricsBind, config.MetricsPort, "metrics", "metrics-port"); err != nil {
		return err
	}
	if path := config.UnixSocket; path != "" {
		listener, err := netio.ListenUnix(path)
		if err != nil {
			text := fmt.Sprintf("Failed opening Unix socket %s: %s", path, listenReason(err))
			return &Error{text + hintIfTaken(err, "path with --unixsocket"), text}
		}
		l.Plain = append(l.Plain, listener)
		if mode := config.UnixSocketPerm; mode != 0 {
			if err := os.Chmod(path, mode); err != nil {
				return fmt.Errorf("unixsocketperm %o: %w", mode, cause(err))
			}
		}
		l.socket, _ = os.Lstat(path) // if this fails the socket is left behind, and the next start removes it
	}
	if len(l.Plain)+len(l.TLS) == 0 {
		const nowhere = "Configured to not listen anywhere"
		return &Error{nowhere + fmt.Sprintf(": port %d, tls-port %d, bind %q, unixsocket %q",
			config.Port, config.TLSPort, strings.Join(config.Bind, " "), config.UnixSocket), nowhere + ", exiting."}
	}
	return nil
}

// listenTCP listens on a port of all addresses; port 0 disables it. An optional address may be missing on this machine,
// and so may all addresses of a family that the machine does not support.
func listenTCP(on network.Network, config *config.Config, log *logging.Logger, addresses []string, port int, use, directive string) (listeners []net.Listener, err error) {
	if port == 0 {
		return nil, nil
	}
	for _, address := range addresses {
		host, optional := strings.CutPrefix(address, "-")
		listener, err := on.Listen(host, port, config.TCPBacklog)
		if err == nil {
			listeners = append(listeners, listener)
			continue
		}
		text := fmt.Sprintf("Could not create server TCP listening socket %s:%d: %s", host, port, listenReason(err))
		log.Warning("Warning: %s", text)
		if optional && errors.Is(err, syscall.EADDRNOTAVAIL) || netio.IsForeignFamily(err) {
			continue
		}
		for _, open := range listeners {
			open.Close()
		}
		return nil, &Error{text + hintIfTaken(err, "port with --"+directive), fmt.Sprintf("Failed listening on port %d (%s), aborting.", port, use)}
	}
	return listeners, nil
}

// hintIfTaken says what to change if the address is in use, as it is beside a running Redis.
func hintIfTaken(err error, choice string) string {
	if !errors.Is(err, syscall.EADDRINUSE) {
		return ""
	}
	return "; choose another " + choice
}

// listenReason returns why an address can't be listened on, in the words of the C library, as Redis does.
func listenReason(err error) string {
	var unknown *net.DNSError
	var odd *net.AddrError
	var failed *os.SyscallError
	switch {
	case errors.As(err, &unknown) && unknown.IsNotFound:
		return "Name or service not known"
	case unknown != nil:
		return "Temporary failure in name resolution"
	case errors.As(err, &odd):
		return "Not an address to listen on"
	case errors.As(err, &failed):
		text := failed.Err.Error()
		return failed.Syscall + ": " + strings.ToUpper(text[:1]) + text[1:]
	}
	return err.Error()
}

// Close stops listening for clients and removes the Unix socket, but only if this server created it: the configured path may by
// now be another server's socket, or a file.
func (l *Listeners) Close() {
	l.CloseStandalone()
	for _, listener := range slices.Concat(l.Plain, l.TLS) {
		listener.Close()
	}
	if there, err := os.Lstat(l.path); err == nil && l.socket != nil && os.SameFile(there, l.socket) {
		os.Remove(l.path)
	}
}

// CloseStandalone closes standalone-port alone, with and without TLS.
func (l *Listeners) CloseStandalone() {
	for _, listener := range slices.Concat(l.Standalone, l.StandaloneTLS) {
		listener.Close()
	}
}

// CloseAll also closes the metrics port, for a start that fails before that is served.
func (l *Listeners) CloseAll() {
	l.Close()
	for _, listener := range l.Metrics {
		listener.Close()
	}
}

// cause strips the layers of a network error that repeat the address.
func cause(err error) error {
	var syscallError *os.SyscallError
	if errors.As(err, &syscallError) {
		return syscallError.Err
	}
	return err
}
