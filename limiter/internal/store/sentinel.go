package store

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"
)

// This file finds the master through Sentinels, by Redis's guidelines for their clients.

const (
	// A Sentinel is asked every sentinelPoll, since an old master may go on answering. If it has not
	// answered within pollTimeout, the others are asked.
	sentinelPoll = 250 * time.Millisecond
	pollTimeout  = time.Second

	// nextSentinelDelay is how long a Sentinel may take before the next one is asked as well.
	nextSentinelDelay = 250 * time.Millisecond
)

var (
	errUnknownMasterSet = errors.New("it does not know the URL's master_set")
	errNotMaster        = errors.New("a Sentinel named this server, but it is not a master")
)

// sentinels are those of a Client's URL, and the others that they know.
type sentinels struct {
	client *Client

	mu     sync.Mutex
	addrs  []string // the one that last named a master is first
	master string   // the last that was found
}

// findMaster returns the address of a server that a Sentinel names, and that verify accepts.
// A Sentinel that names any other may have missed a failover, so the next one is asked. While none
// names a server, the last master will do.
func (s *sentinels) findMaster(verify func(addr string) error) (string, error) {
	s.mu.Lock()
	addrs, last := slices.Clone(s.addrs), s.master
	s.mu.Unlock()

	var rejected []string // so that a silent server is waited for only once
	var firstErr error
	for len(addrs) > 0 {
		sentinel, master, err := s.askAny(addrs)
		if err != nil {
			if firstErr == nil && last != "" && err != errClosed {
				return last, verify(last)
			}
			return "", cmp.Or(firstErr, err)
		}
		if !slices.Contains(rejected, master) {
			if err = verify(master); err == nil {
				s.found(sentinel, master)
				return master, nil
			}
			rejected, firstErr = append(rejected, master), cmp.Or(firstErr, err)
		}
		addrs = without(addrs, sentinel)
	}
	return "", firstErr
}

func (s *sentinels) found(sentinel, master string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addrs, s.master = slices.Insert(without(s.addrs, sentinel), 0, sentinel), master
}

// askAny returns the first of the Sentinels to name a master, and that master.
func (s *sentinels) askAny(addrs []string) (sentinel, master string, err error) {
	c := s.client
	type answer struct{ sentinel, master string }
	a, errs := firstAnswer(c, addrs, nextSentinelDelay, func(addr string) (answer, error) {
		conn, err := c.connectToSentinel(addr)
		if err != nil {
			return answer{}, fmt.Errorf("%s: %w", addr, err)
		}
		defer conn.close()
		master, err := s.ask(conn, addr, c.options.ConnectTimeout)
		if err != nil {
			return answer{}, fmt.Errorf("%s: %w", addr, err)
		}
		return answer{addr, master}, nil
	})
	if errs == nil {
		return a.sentinel, a.master, nil
	}
	if errs[0] == errClosed {
		return "", "", errClosed
	}
	// A Sentinel's answer explains more than another's absence.
	telling := slices.IndexFunc(errs, func(err error) bool {
		_, isReply := errors.AsType[ReplyError](err)
		return isReply || errors.Is(err, errUnknownMasterSet)
	})
	c.login.noteFailure(errs[max(telling, 0)])
	return "", "", fmt.Errorf("no Sentinel named a master: %w", translate(errs[max(telling, 0)]))
}

// ask returns the master that one Sentinel names.
func (s *sentinels) ask(conn *conn, addr string, timeout time.Duration) (string, error) {
	reply, err := conn.ask(timeout, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", s.client.options.MasterSet)
	if err != nil {
		return "", err
	}
	if fields := reply.elements; len(fields) == 2 {
		if master, ok := announcedAddr(fields[0].text+":"+fields[1].text, addr); ok {
			return master, nil
		}
	}
	return "", errUnknownMasterSet
}

// verify returns an error unless the server at addr is a master.
func (s *sentinels) verify(addr string) error {
	c := s.client
	conn, err := c.connect(addr)
	if err != nil {
		return fmt.Errorf("%s: %w", addr, translate(err))
	}
	defer conn.close()
	switch role, err := askRole(conn, time.Now().Add(c.options.ConnectTimeout)); {
	case err != nil:
		return fmt.Errorf("%s: %w", addr, translate(err))
	case role != "master":
		return fmt.Errorf("%s: %w", addr, errNotMaster)
	}
	return nil
}

// askRole prefers HELLO, which needs no permission. Redis 5 has only ROLE.
func askRole(conn *conn, deadline time.Time) (string, error) {
	hello, err := conn.askForList(time.Until(deadline), "HELLO", "3")
	if _, isReply := err.(ReplyError); !isReply {
		return hello.field("role").text, err
	}
	role, err := conn.ask(time.Until(deadline), "ROLE")
	if len(role.elements) == 0 {
		return "", cmp.Or(err, errReply)
	}
	return role.elements[0].text, nil
}

// watch moves the node's connection when the Sentinels name another master, until the node is closed.
func (s *sentinels) watch(n *node) {
	var p poller
	defer p.close()
	verify := func(addr string) error {
		if !n.conn.Load().leadsElsewhere(addr) { // it was verified for this connection, or will be for the next
			return nil
		}
		return s.verify(addr)
	}
	for n.sleep(sentinelPoll) {
		if !n.hasConnected.Load() { // each attempt to connect asks the Sentinels
			continue
		}
		if master, err := p.poll(s); err == nil && !n.conn.Load().leadsElsewhere(master) {
			continue
		}
		if master, err := s.findMaster(verify); err == nil && n.conn.Load().leadsElsewhere(master) {
			n.replaceConn()
		}
	}
}

// A poller keeps a connection to the Sentinel that is first.
type poller struct {
	conn     *conn
	addr     string
	listedAt time.Time // when that Sentinel was last asked for the others
}

// poll returns the master that the first Sentinel names.
func (p *poller) poll(s *sentinels) (master string, err error) {
	s.mu.Lock()
	first := s.addrs[0]
	s.mu.Unlock()
	if p.conn == nil || p.conn.is(connClosed) || p.addr != first {
		p.close()
		*p = poller{addr: first}
		if p.conn, err = s.client.connectToSentinel(first); err != nil {
			return "", err
		}
	}
	if master, err = s.ask(p.conn, first, pollTimeout); err == nil && time.Since(p.listedAt) >= slowRefresh {
		p.listedAt = time.Now()
		s.learnOthers(p.conn, first)
	} else if err == errNoReply { // its machine may be gone
		p.close()
	}
	return master, err
}

func (p *poller) close() {
	if p.conn != nil {
		p.conn.close()
	}
}

// learnOthers asks a Sentinel for its peers, which then come after the URL's. It is optional, so a
// failure changes nothing.
func (s *sentinels) learnOthers(conn *conn, asked string) {
	peers, err := conn.askForList(pollTimeout, "SENTINEL", "SENTINELS", s.client.options.MasterSet)
	if err != nil {
		return
	}
	known := append([]string{asked}, s.client.options.Addrs...)
	for _, peer := range peers.elements {
		if ip := peer.field("ip").text; ip != "" {
			known = append(known, net.JoinHostPort(ip, peer.field("port").text))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	addrs := s.addrs[:1:1]
	for _, addr := range known {
		if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	s.addrs = addrs
}

// without returns a copy of addrs that lacks addr.
func without(addrs []string, addr string) []string {
	return slices.DeleteFunc(slices.Clone(addrs), func(other string) bool { return other == addr })
}
