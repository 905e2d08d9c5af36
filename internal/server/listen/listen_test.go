package listen

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// everywhere returns a configuration with all three ports and a Unix socket.
func everywhere(t *testing.T) *config.Config {
	t.Helper()
	c := unittest.Config(t, "bind 127.0.0.1", "metrics-bind 127.0.0.1")
	c.Port, c.TLSPort, c.MetricsPort = testenv.FreePort(t), testenv.FreePort(t), testenv.FreePort(t)
	c.UnixSocket = testenv.SocketPath(t)
	return c
}

func open(t *testing.T, c *config.Config, tlsErr error) (*Listeners, error) {
	log, _ := unittest.Log(t)
	l, err := Open(network.OS{}, c, log, func() error { return tlsErr })
	if err == nil {
		t.Cleanup(l.CloseAll)
	}
	return l, err
}

// inUse reports which of port, tls-port, metrics-port and the Unix socket are in use.
func inUse(c *config.Config) (used [4]bool) {
	for i, port := range []int{c.Port, c.TLSPort, c.MetricsPort} {
		listener, err := net.Listen("tcp", testenv.Address(port))
		if used[i] = err != nil; err == nil {
			listener.Close()
		}
	}
	_, err := os.Lstat(c.UnixSocket)
	used[3] = err == nil
	return used
}

func TestOpenAndClose(t *testing.T) {
	c := everywhere(t)
	c.UnixSocketPerm = 0o640
	l, err := open(t, c, nil)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, group := range [][]net.Listener{l.Plain, l.TLS, l.Metrics} {
		for _, listener := range group {
			got = append(got, listener.Addr().String())
		}
		got = append(got, "|")
	}
	want := fmt.Sprintf("127.0.0.1:%d %s | 127.0.0.1:%d | 127.0.0.1:%d |", c.Port, c.UnixSocket, c.TLSPort, c.MetricsPort)
	if strings.Join(got, " ") != want {
		t.Errorf("listening on %v, want %s", got, want)
	}
	if info, err := os.Lstat(c.UnixSocket); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o640 {
		t.Errorf("the socket: %v, %v", info, err)
	}
	l.Close()
	if used := inUse(c); used != [4]bool{2: true} {
		t.Errorf("in use after Close: %v, want only metrics-port", used)
	}
	l.CloseAll()
	if used := inUse(c); used != [4]bool{} {
		t.Errorf("in use after CloseAll: %v", used)
	}
}

func TestABusyPortLeavesNothingOpen(t *testing.T) {
	for i, use := range []string{"TCP", "TLS", "metrics"} {
		c := everywhere(t)
		port := []int{c.Port, c.TLSPort, c.MetricsPort}[i]
		twice := []string{"127.0.0.1", "-127.0.0.1"} // an optional address may be missing, but not busy
		switch use {
		case "TCP":
			c.Bind = twice
		case "TLS":
			c.Port = port
		case "metrics":
			c.MetricsBind = twice
		}
		_, err := open(t, c, nil)
		failure, ok := errors.AsType[*Error](err)
		if !ok || failure.Summary != fmt.Sprintf("Failed listening on port %d (%s), aborting.", port, use) ||
			!strings.HasPrefix(err.Error(), fmt.Sprintf("Could not create server TCP listening socket 127.0.0.1:%d: bind: ", port)) {
			t.Errorf("%s: %#v", use, err)
		}
		if used := inUse(c); used != [4]bool{} {
			t.Errorf("%s: still in use: %v", use, used)
		}
	}
}

func TestTLSIsLoadedOnlyForTLSPort(t *testing.T) {
	c, noKey := everywhere(t), errors.New("no key")
	if _, err := open(t, c, noKey); err != noKey || inUse(c) != [4]bool{} {
		t.Errorf("with tls-port: %v, in use: %v", err, inUse(c))
	}
	c.TLSPort = 0
	if _, err := open(t, c, noKey); err != nil {
		t.Errorf("without tls-port: %v", err)
	}
}

func TestMetricsPortAloneIsNotEnough(t *testing.T) {
	c := everywhere(t)
	c.Port, c.TLSPort, c.UnixSocket = 0, 0, ""
	_, err := open(t, c, nil)
	if failure, ok := errors.AsType[*Error](err); !ok || failure.Summary != "Configured to not listen anywhere, exiting." {
		t.Errorf("%#v", err)
	}
}

func TestAFileAtTheSocketsPathIsKept(t *testing.T) {
	c := everywhere(t)
	l, err := open(t, c, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Rename(c.UnixSocket, c.UnixSocket+".old"), os.WriteFile(c.UnixSocket, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	l.CloseAll()
	if _, err := open(t, c, nil); err == nil || !strings.HasPrefix(err.Error(), "Failed opening Unix socket "+c.UnixSocket) {
		t.Errorf("opening over a file: %v", err)
	}
	if used := inUse(c); used != [4]bool{3: true} {
		t.Errorf("in use: %v, want only the file", used)
	}
}

func TestReasonsAreInTheWordsOfLibc(t *testing.T) {
	for want, err := range map[string]error{
		"Name or service not known":            &net.DNSError{IsNotFound: true},
		"Temporary failure in name resolution": &net.DNSError{IsTimeout: true},
		"Not an address to listen on":          &net.AddrError{},
		"bind: Permission denied":              os.NewSyscallError("bind", syscall.EACCES),
	} {
		if got := listenReason(&net.OpError{Op: "listen", Err: err}); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestTakenAddressNamesItsOption(t *testing.T) {
	first := everywhere(t)
	if _, err := open(t, first, nil); err != nil {
		t.Fatal(err)
	}
	for option, collide := range map[string]func(*config.Config){
		"--port":         func(c *config.Config) { c.Port = first.Port },
		"--tls-port":     func(c *config.Config) { c.TLSPort = first.Port },
		"--metrics-port": func(c *config.Config) { c.MetricsPort = first.Port },
		"--unixsocket":   func(c *config.Config) { c.UnixSocket = first.UnixSocket },
	} {
		second := everywhere(t)
		collide(second)
		if _, err := open(t, second, nil); err == nil || !strings.HasSuffix(err.Error(), " with "+option) {
			t.Errorf("%s: %v", option, err)
		}
	}
}
