package web

import (
	"bufio"
	"net"
	"time"

	"github.com/cellserver/cellserver/resp"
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
	broken   error
}

func newConsoleClient(conn net.Conn, deadline time.Time) (*consoleClient, error) {
	return &consoleClient{Conn: conn, in: bufio.NewReader(conn), deadline: deadline}, conn.SetDeadline(deadline)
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

// A lostReply is why a command that may have been sent has no reply. The server may have run it.
type lostReply struct{ error }

func (e lostReply) Unwrap() error { return e.error }

// do sends a command and returns the reply as JSON has it: nil, an int64, a string or a list. An error of the server is an errorReply.
func (c *consoleClient) do(words ...string) (any, error) {
	only := c.doAll([][]string{words})[0]
	return only.reply, only.err
}

// A result is what do returns.
type result struct {
	reply any
	err   error
}

// doAll pipelines commands. After an error that is no reply, all later commands fail with it,
// since the next reply might be taken for another command's.
func (c *consoleClient) doAll(commands [][]string) []result {
	var request []byte
	for _, words := range commands {
		request = resp.AppendCommand(request, words)
	}
	go func() { _, _ = c.Write(request) }() // the server may refuse the connection instead of reading; if this fails, so does read
	results := make([]result, len(commands))
	for i := range results {
		if results[i].err = c.broken; c.broken != nil {
			continue
		}
		results[i].reply, results[i].err = c.read()
		if _, answered := results[i].err.(errorReply); !answered {
			c.broken = results[i].err
		}
	}
	return results
}

func (c *consoleClient) read() (any, error) {
	reply, err := resp.ReadReply(c.in)
	if err != nil {
		return nil, lostReply{err}
	}
	return valueOf(reply)
}

// valueOf converts a reply for do. An error within a list, as EXEC can have one, is the error of the whole.
func valueOf(reply resp.Reply) (value any, err error) {
	switch reply.Kind {
	case resp.ErrorReply:
		return nil, errorReply(reply.Text)
	case resp.NullReply:
		return nil, nil
	case resp.IntegerReply:
		return reply.Int, nil
	case resp.ArrayReply:
		list := make([]any, len(reply.Elements))
		for i, element := range reply.Elements {
			if list[i], err = valueOf(element); err != nil {
				return nil, err
			}
		}
		return list, nil
	}
	return reply.Text, nil
}
