package store

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"regexp"
	"strconv"
	"time"
)

// keepAlive is how often the system looks whether an idle connection still leads anywhere.
const keepAlive = time.Second

// lacksHello matches the reply of Redis 5, and of some proxies, to HELLO.
var lacksHello = regexp.MustCompile(`unknown command .?(HELLO|hello)`)

// A greeting is what a connection tells its server first.
type greeting struct {
	username, password string
	name               string
	db                 int
}

// connect returns a connection to the server at addr, which is for questions about the store.
func (c *Client) connect(addr string) (*conn, error) {
	conn := c.newConn(newPeer())
	return conn, conn.openToServer(addr)
}

func (c *Client) connectToSentinel(addr string) (*conn, error) {
	conn := c.newConn(newPeer())
	return conn, conn.open(addr, greeting{username: c.options.SentinelUsername, password: c.options.SentinelPassword})
}

func (c *conn) openToServer(addr string) error {
	o := &c.client.options
	err := c.open(addr, greeting{o.Username, o.Password, clientName, o.DB})
	if err == nil {
		c.client.login.worked.Store(true)
	}
	return err
}

// open dials and greets a server, each within ConnectTimeout. After an error the conn is closed.
func (c *conn) open(addr string, g greeting) error {
	s, stream, err := c.dial(addr)
	if err != nil {
		c.peer.noteRefusal()
		c.client.login.noteFailure(err)
		c.fail(err)
		return err
	}
	c.addr.Store(&addr)
	stop := context.AfterFunc(c.lifetime, func() { stream.Close() })
	err = c.greet(stream, g)
	if stop(); err == nil {
		err = c.begin(s, stream)
	}
	if err != nil {
		stream.Close()
		c.client.login.noteFailure(err)
		c.fail(err)
	}
	return err
}

func (c *conn) dial(addr string) (s *socket, stream net.Conn, err error) {
	o := &c.client.options
	dialer := net.Dialer{KeepAlive: keepAlive}
	open := func(ctx context.Context) (conn net.Conn, err error) {
		if o.Dial != nil {
			conn, err = o.Dial(addr)
		} else {
			conn, err = dialer.DialContext(ctx, o.Network, addr)
		}
		if err != nil {
			return nil, err
		}
		s = newSocket(conn)
		return s, nil
	}
	stream, err = o.Target.DialOver(c.lifetime, o.ConnectTimeout, addr, o.TLSConfig, open)
	return s, stream, err
}

// greet logs in, names the connection and selects the database. HELLO needs no permission, so it comes first.
func (c *conn) greet(stream net.Conn, g greeting) error {
	start := time.Now()
	_ = stream.SetReadDeadline(start.Add(c.client.options.ConnectTimeout)) // the read fails too

	hello := []string{"HELLO", "3"}
	var inPlaceOfHello, selectDB [][]string
	if g.username != "" || g.password != "" {
		hello = append(hello, "AUTH", cmp.Or(g.username, "default"), g.password)
		inPlaceOfHello = [][]string{{"AUTH", g.username, g.password}}
		if g.username == "" {
			inPlaceOfHello = [][]string{{"AUTH", g.password}}
		}
	}
	if g.name != "" {
		hello = append(hello, "SETNAME", g.name)
		inPlaceOfHello = append(inPlaceOfHello, []string{"CLIENT", "SETNAME", g.name})
	}
	if g.db != 0 {
		selectDB = [][]string{{"SELECT", strconv.Itoa(g.db)}}
	}

	send(stream, append([][]string{hello}, selectDB...))
	server, err := c.receive(stream)
	refusal, isRefused := err.(ReplyError)
	if err == nil || isRefused {
		c.peer.noteRoundTrip(time.Since(start))
	}
	if err != nil && !lacksHello.MatchString(string(refusal)) {
		return err
	}
	err = c.receiveAll(stream, len(selectDB))
	if _, isRefused := err.(ReplyError); server.field("proto").integer >= 3 || err != nil && !isRefused {
		return err
	}
	commands := append(inPlaceOfHello, selectDB...)
	send(stream, commands)
	return c.receiveAll(stream, len(commands))
}

func send(stream net.Conn, commands [][]string) {
	var output []byte
	for _, words := range commands {
		output = appendCommand(output, words...)
	}
	_, _ = stream.Write(output) // the next read meets any failure
}

// receive waits for a reply of the handshake.
func (c *conn) receive(stream net.Conn) (value, error) {
	for readErr := error(nil); ; {
		switch reply, err := c.input.next(); {
		case err != nil:
			return value{}, err
		case reply == nil && errors.Is(readErr, os.ErrDeadlineExceeded):
			return value{}, errNoGreeting
		case reply == nil && readErr != nil:
			return value{}, readErr
		case reply == nil:
			readErr = c.input.fill(stream)
		case !reply.isPush():
			return reply.asValue()
		}
	}
}

// receiveAll waits for so many replies, and stops at the first error.
func (c *conn) receiveAll(stream net.Conn, count int) (err error) {
	for ; count > 0 && err == nil; count-- {
		_, err = c.receive(stream)
	}
	return err
}
