package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

// This file finds the master through Sentinels, by Redis's guidelines for their clients. rueidis
// departs from those: it asks the Sentinels that it has heard of before the one that answered, waits
// out a silent one, and connects to a master again without asking whether it still is one.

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
		defer c.running.Go(conn.Close)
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
		_, isReply := errors.AsType[*rueidis.RedisError](err)
		return isReply || errors.Is(err, errUnknownMasterSet)
	})
	return "", "", fmt.Errorf("no Sentinel named a master: %w", translate(errs[max(telling, 0)]))
}

// ask returns the master that one Sentinel names.
func (s *sentinels) ask(conn rueidis.Client, addr string, timeout time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	command := conn.B().SentinelGetMasterAddrByName().Master(s.client.options.MasterSet).Build()
	fields, err := conn.Do(ctx, command).AsStrSlice()
	if err != nil && !rueidis.IsRedisNil(err) {
		return "", err
	}
	if len(fields) == 2 {
		if master, ok := announcedAddr(fields[0]+":"+fields[1], addr); ok {
			return master, nil
		}
	}
	return "", errUnknownMasterSet
}

// verify returns an error unless the server at addr is a master.
func (s *sentinels) verify(addr string) error {
	c := s.client
	conn, err := c.connect(addr, new(socketSet))
	if err != nil {
		return fmt.Errorf("%s: %w", addr, translate(err))
	}
	defer c.running.Go(conn.Close)
	ctx, cancel := context.WithTimeout(context.Background(), c.options.ConnectTimeout)
	defer cancel()
	switch role, err := askRole(ctx, conn); {
	case err != nil:
		return fmt.Errorf("%s: %w", addr, translate(err))
	case role != "master":
		return fmt.Errorf("%s: %w", addr, errNotMaster)
	}
	return nil
}

// askRole prefers HELLO, which needs no permission. Redis 5 has only ROLE.
func askRole(ctx context.Context, conn rueidis.Client) (string, error) {
	hello, err := conn.Do(ctx, conn.B().Arbitrary("HELLO", "3").Build()).AsMap()
	if err == nil {
		role := hello["role"]
		return role.ToString()
	}
	if _, isReply := rueidis.IsRedisErr(err); !isReply {
		return "", err
	}
	fields, err := conn.Do(ctx, conn.B().Role().Build()).ToArray()
	if len(fields) == 0 {
		return "", cmp.Or(err, errReply)
	}
	return fields[0].ToString()
}

// watch moves the node's connection when the Sentinels name another master, until the node is closed.
func (s *sentinels) watch(n *node) {
	var p poller
	defer p.close()
	verify := func(addr string) error {
		if !n.sockets.leadElsewhere(addr) { // it was verified for this connection, or will be for the next
			return nil
		}
		return s.verify(addr)
	}
	for n.sleep(sentinelPoll) {
		if n.connection() == nil { // each attempt to connect asks the Sentinels
			continue
		}
		if master, err := p.poll(s); err == nil && !n.sockets.leadElsewhere(master) {
			continue
		}
		if master, err := s.findMaster(verify); err == nil && n.sockets.leadElsewhere(master) {
			n.connect()
		}
	}
}

// A poller keeps a connection to the Sentinel that is first.
type poller struct {
	conn     rueidis.Client
	addr     string
	listedAt time.Time // when that Sentinel was last asked for the others
}

// poll returns the master that the first Sentinel names.
func (p *poller) poll(s *sentinels) (master string, err error) {
	s.mu.Lock()
	first := s.addrs[0]
	s.mu.Unlock()
	if p.conn == nil || p.addr != first {
		if p.conn != nil {
			s.client.running.Go(p.conn.Close) // that takes a second if it is silent
		}
		*p = poller{addr: first}
		if p.conn, err = s.client.connectToSentinel(first); err != nil {
			return "", err
		}
	}
	if master, err = s.ask(p.conn, first, pollTimeout); err == nil && time.Since(p.listedAt) >= slowRefresh {
		p.listedAt = time.Now()
		s.learnOthers(p.conn, first)
	}
	return master, err
}

func (p *poller) close() {
	if p.conn != nil {
		p.conn.Close()
	}
}

// learnOthers asks a Sentinel for its peers, which then come after the URL's. It is optional, so a
// failure changes nothing.
func (s *sentinels) learnOthers(conn rueidis.Client, asked string) {
	ctx, cancel := context.WithTimeout(context.Background(), pollTimeout)
	defer cancel()
	peers, err := conn.Do(ctx, conn.B().SentinelSentinels().Master(s.client.options.MasterSet).Build()).ToArray()
	if err != nil {
		return
	}
	known := append([]string{asked}, s.client.options.Addrs...)
	for i := range peers {
		if peer, _ := peers[i].AsStrMap(); peer["ip"] != "" {
			known = append(known, net.JoinHostPort(peer["ip"], peer["port"]))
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
