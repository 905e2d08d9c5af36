package web

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/persistence"
)

// This file lets the console run commands as a client of the server: on a connection of its own, which has the browser's address. So
// passwords, users' permissions, protected-mode, CLIENT LIST and ACL LOG hold for the console as for everybody, and there is no second
// way into the keyspace.

// consolePatience is how long the console waits for a reply: a script may keep the server busy for as long as that.
const consolePatience = 5 * time.Second

// A consoleClient sends commands, one after the other.
type consoleClient struct {
	net.Conn
	in       *bufio.Reader
	deadline time.Time
}

func newConsoleClient(conn net.Conn, deadline time.Time) (*consoleClient, error) {
	return &consoleClient{conn, bufio.NewReader(conn), deadline}, conn.SetDeadline(deadline)
}

// addressed is a connection that shows other addresses than its own.
type addressed struct {
	net.Conn
	peer, local net.Addr
}

func (a *addressed) RemoteAddr() net.Addr { return a.peer }
func (a *addressed) LocalAddr() net.Addr  { return a.local }

// connect opens a connection within the process for a client with these addresses.
func (p *Port) connect(peer, local net.Addr) (*consoleClient, error) {
	ours, theirs := net.Pipe()
	// The server may refuse the connection, with words that the client has to read meanwhile.
	go p.Accept(&addressed{theirs, peer, local})
	return newConsoleClient(ours, time.Now().Add(consolePatience))
}

// authenticate sends AUTH, and pauses if that fails.
func (c *consoleClient) authenticate(user, password string) error {
	_, err := c.do("AUTH", user, password)
	if err != nil {
		time.Sleep(wrongPasswordPause)
	}
	return err
}

// errorReply is an error that the server has answered with.
type errorReply string

func (e errorReply) Error() string { return string(e) }

// do sends a command and returns the reply as JSON has it: nil, an int64, a string or a list. An error of the server is an errorReply.
func (c *consoleClient) do(words ...string) (any, error) {
	go func() { _, _ = c.Write(persistence.AppendCommand(nil, words)) }() // the server may refuse the connection instead of reading; if this fails, so does read
	return c.read()
}

func (c *consoleClient) read() (any, error) {
	line, err := c.in.ReadString('\n')
	if err != nil {
		return nil, err
	}
	kind, rest := line[0], line[1:max(1, len(line)-2)]
	switch kind {
	case '+':
		return rest, nil
	case '-':
		return nil, errorReply(rest)
	}
	n, err := strconv.ParseInt(rest, 10, 64)
	switch {
	case err != nil:
		return nil, fmt.Errorf("unexpected reply %q", line)
	case kind == ':':
		return n, nil
	case n < 0:
		return nil, nil
	case kind == '$':
		text := make([]byte, n+2)
		_, err := io.ReadFull(c.in, text)
		return string(text[:n]), err
	}
	list := make([]any, n)
	for i := range list {
		if list[i], err = c.read(); err != nil {
			return nil, err
		}
	}
	return list, nil
}
