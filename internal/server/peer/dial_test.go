package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// serve accepts one connection on loopback, over TLS unless settings is nil. It returns the port.
func serve(t *testing.T, settings *tls.Config, handle func(net.Conn)) int {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		if settings != nil {
			conn = tls.Server(conn, settings)
		}
		handle(conn)
	}()
	return listener.Addr().(*net.TCPAddr).Port
}

// script returns a handler that gives the replies in turn, and a function that waits for the end of
// the connection and returns the commands that came.
func script(replies ...string) (handle func(net.Conn), heard func() string) {
	var commands []string
	done := make(chan struct{})
	handle = func(conn net.Conn) {
		defer close(done)
		for in := bufio.NewReader(conn); ; {
			command, err := respclient.Read(in)
			if err != nil {
				return
			}
			if commands = append(commands, command.String()); len(commands) > len(replies) {
				return
			}
			_, _ = io.WriteString(conn, replies[len(commands)-1]+"\r\n")
		}
	}
	return handle, func() string { <-done; return strings.Join(commands, " ") }
}

func TestExchange(t *testing.T) {
	for _, row := range []struct {
		input, reply string
		err          error
	}{
		{"+PONG\r\n", "+PONG", nil},
		{"-ERR no\r\n", "-ERR no", AnsweredError("ERR no")},
		{":1\r\n", ":1", AnsweredError(":1")},
		{"+PO", "+PO", io.EOF},
	} {
		var sent strings.Builder
		reply, err := Exchange(&sent, bufio.NewReader(strings.NewReader(row.input)), "PING")
		if reply != row.reply || !errors.Is(err, row.err) || sent.String() != "*1\r\n$4\r\nPING\r\n" {
			t.Errorf("%q: sent %q, got %q, %v", row.input, &sent, reply, err)
		}
	}
}

func TestDialNode(t *testing.T) {
	for _, row := range []struct {
		lines      string
		replies    []string
		heard, err string
	}{
		{"", []string{"+OK"}, `["CLUSTER" "BUS"]`, "<nil>"},
		{"bind-source-addr ::1", []string{"+OK"}, `["CLUSTER" "BUS"]`, "<nil>"}, // ignored for IPv4
		{"masteruser u\nmasterauth p", []string{"+OK", "+OK"}, `["AUTH" "u" "p"] ["CLUSTER" "BUS"]`, "<nil>"},
		{"masterauth p", []string{"-WRONGPASS"}, `["AUTH" "p"]`, "AUTH: WRONGPASS"},
		{"requirepass own", []string{"+OK", "+OK"}, `["AUTH" "own"] ["CLUSTER" "BUS"]`, "<nil>"},
		{"requirepass own\nmasteruser u", []string{"+OK", "+OK"}, `["AUTH" "own"] ["CLUSTER" "BUS"]`, "<nil>"},
		{"requirepass own\nmasterauth p", []string{"+OK", "+OK"}, `["AUTH" "p"] ["CLUSTER" "BUS"]`, "<nil>"},
		{"requirepass own", []string{"-WRONGPASS"}, `["AUTH" "own"]`, "AUTH: WRONGPASS"},
		{"requirepass own", []string{"-ERR AUTH needless", "+OK"}, `["AUTH" "own"] ["CLUSTER" "BUS"]`, "<nil>"},
		{"masterauth p", []string{"-ERR AUTH needless"}, `["AUTH" "p"]`, "AUTH: ERR AUTH needless"},
		{"", []string{"-NOPERM"}, `["CLUSTER" "BUS"]`, "CLUSTER: NOPERM"},
	} {
		handle, heard := script(row.replies...)
		node := &cluster.Node{Host: "127.0.0.1", Port: serve(t, nil, handle)}
		conn, err := DialNode(t.Context(), network.OS{}, unittest.Config(t, row.lines), node)
		if fmt.Sprint(err) != row.err {
			t.Fatalf("%+v: %v", row, err)
		}
		if err == nil {
			conn.Close()
		}
		if got := heard(); got != row.heard {
			t.Errorf("%+v: the node got %s", row, got)
		}
	}
}

func TestDialNodeGivesUpWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	port := serve(t, nil, func(conn net.Conn) {
		_, _ = conn.Read(make([]byte, 1))
		cancel()
		_, _ = io.Copy(io.Discard, conn)
	})
	_, err := DialNode(ctx, network.OS{}, unittest.Config(t), &cluster.Node{Host: "127.0.0.1", Port: port})
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "does not answer") {
		t.Errorf("the error is %v", err)
	}
}

func TestPing(t *testing.T) {
	for _, row := range []struct {
		bind, password string
		replies        []string
		heard, err     string
	}{
		{"*", "", []string{"+PONG", "+PONG"}, `["PING"] ["PING"]`, "<nil>"},
		{"*", "", []string{"+PONG", "-NOREPLICAS x"}, `["PING"] ["PING"]`, "PING: NOREPLICAS x"},
		{"-127.0.0.1", "", []string{"-NOAUTH x"}, `["PING"]`, "<nil>"},
		{"127.0.0.1", "", []string{"-LOADING x"}, `["PING"]`, "PING: LOADING x"},
		{"127.0.0.1", "", nil, `["PING"]`, "PING: EOF"},
		{"127.0.0.1", "p", []string{"+OK", "+PONG"}, `["AUTH" "p"] ["PING"]`, "<nil>"},
		{"127.0.0.1", "p", []string{"+OK", "-NOAUTH x"}, `["AUTH" "p"] ["PING"]`, "PING: NOAUTH x"},
		{"127.0.0.1", "p", []string{"-WRONGPASS"}, `["AUTH" "p"]`, "AUTH: WRONGPASS"},
	} {
		handle, heard := script(row.replies...)
		c := unittest.Config(t, "bind "+row.bind, fmt.Sprint("port ", serve(t, nil, handle)))
		if err := Ping(c, row.password); fmt.Sprint(err) != row.err {
			t.Errorf("%+v: %v", row, err)
		} else if got := heard(); got != row.heard {
			t.Errorf("%+v: the server got %s", row, got)
		}
	}
	if err := Ping(unittest.Config(t, "port 0"), ""); fmt.Sprint(err) != "it listens nowhere" {
		t.Errorf("without a port: %v", err)
	}
}
