package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
)

const (
	// The slot map is read every fastRefresh while calls are redirected or a master is failing, and
	// otherwise every slowRefresh.
	fastRefresh = 250 * time.Millisecond
	slowRefresh = 10 * time.Second

	// nextServerDelay is how long a server may take before the next one is asked as well.
	nextServerDelay = 100 * time.Millisecond

	// unusedNodeLifetime is how long a node without slots is kept. It may be the target of a slot's
	// migration, or missing only from the map of a server that lags.
	unusedNodeLifetime = time.Second
)

// A topology is what a server says about the store that it belongs to.
type topology struct {
	single   string      // the address, if there is no cluster
	ranges   []slotRange // cover all slots; a later range overrides an earlier one
	replicas []string
}

type slotRange struct {
	first, last int
	master      string
}

// watchTopology finds out what the store is and, if it is a cluster, keeps its slot map current.
// It closes tried after the first attempt.
func (c *Client) watchTopology(tried chan<- struct{}) {
	var known topology
	var lastRead time.Time
	read := func() {
		defer close(*c.nextRead.Swap(new(make(chan struct{}))))
		t, err := c.askAny(known)
		if err != nil {
			c.mu.Lock()
			c.failDiscoveryLocked(err)
			c.mu.Unlock()
			return
		}
		known, lastRead = t, time.Now()
		c.apply(t)
	}
	read()
	close(tried)
	for {
		select {
		case <-c.stop:
			return
		case <-c.urgent:
			read()
			continue
		case <-time.After(fastRefresh):
		}
		select {
		case <-c.refresh:
			read()
		default:
			if lastRead.IsZero() || c.Clustered() && (time.Since(lastRead) >= slowRefresh || c.failing()) {
				read()
			}
		}
	}
}

// failing reports whether a master cannot be used, or has failed a call or lost its connection since it
// was last asked. So a process without calls also hears of a master that has stopped.
func (c *Client) failing() bool {
	failing := false
	for _, n := range c.masters() {
		failing = n.peer.lost.Swap(false) || failing
		failing = n.breaker.failed.Swap(false) || !n.isHealthy() || failing
	}
	return failing
}

// askAny returns the first answer from any server. It begins with the masters that work, and goes
// on to the URL's addresses and the other known nodes.
func (c *Client) askAny(known topology) (topology, error) {
	type server struct {
		addr string
		node *node // nil: needs a connection of its own
	}
	var working, others []server
	addrs := slices.Concat(c.options.Addrs, known.replicas)
	for _, n := range c.masters() {
		addrs = slices.DeleteFunc(addrs, func(addr string) bool { return addr == n.addr })
		if n.isHealthy() {
			working = append(working, server{n.addr, n})
		} else {
			others = append(others, server{addr: n.addr})
		}
	}
	rand.Shuffle(len(working), func(i, j int) { working[i], working[j] = working[j], working[i] })
	servers := working
	for _, addr := range addrs {
		servers = append(servers, server{addr: addr})
	}
	servers = append(servers, others...)

	t, errs := firstAnswer(c, servers, nextServerDelay, func(s server) (topology, error) {
		return c.ask(s.addr, s.node)
	})
	if errs != nil {
		return t, translate(errs[0])
	}
	return t, nil
}

// firstAnswer asks the servers in turn, and returns the first answer, or else at least one error. It
// asks the next server when one has failed or has taken delay, but goes on waiting for a slow one.
func firstAnswer[Server, Answer any](
	c *Client, servers []Server, delay time.Duration, ask func(Server) (Answer, error),
) (none Answer, errs []error) {
	type result struct {
		answer Answer
		err    error
	}
	results := make(chan result, len(servers))
	for asked := 0; len(errs) < len(servers); {
		var askNext <-chan time.Time
		if asked < len(servers) {
			server := servers[asked]
			c.running.Go(func() {
				answer, err := ask(server)
				results <- result{answer, err}
			})
			asked++
			askNext = time.After(delay)
		}
		select {
		case r := <-results:
			if r.err == nil {
				return r.answer, nil
			}
			errs = append(errs, r.err)
		case <-askNext:
		case <-c.stop:
			return none, []error{errClosed}
		}
	}
	if errs == nil {
		errs = []error{errClosed}
	}
	return none, errs
}

// ask asks one server for the topology.
func (c *Client) ask(addr string, n *node) (t topology, err error) {
	var conn *conn
	if n != nil {
		conn, err = n.connection()
	} else {
		conn, err = c.connect(addr)
		defer conn.close()
	}
	if err != nil {
		return t, err
	}
	deadline := time.Now().Add(c.options.ConnectTimeout)

	// HELLO needs no permission, so the user of a single server needs none for CLUSTER.
	hello, err := conn.askForList(time.Until(deadline), "HELLO", "3")
	if err != nil {
		return t, err
	}
	switch mode := hello.field("mode").text; {
	case mode == "sentinel":
		return t, errors.New("this is a Sentinel: add master_set to the URL")
	case mode == "cluster" && c.options.Network != "tcp":
		return t, errors.New("a cluster cannot be reached through a Unix socket")
	case mode == "cluster":
		reply, err := conn.askForList(time.Until(deadline), "CLUSTER", "SLOTS")
		if err != nil {
			return t, err
		}
		return parseSlots(reply.elements, addr)
	case len(c.options.Addrs) > 1:
		return t, errors.New("the URL has several addresses, but this server is not in a cluster")
	case addr != c.options.Addrs[0]:
		return t, fmt.Errorf("%s has left the cluster", addr)
	}
	return topology{single: addr}, nil
}

// parseSlots reads the reply to CLUSTER SLOTS from the server at addr. Slots without a master go to
// some master, which will redirect their calls or answer CLUSTERDOWN.
func parseSlots(reply []value, addr string) (t topology, err error) {
	t.ranges = []slotRange{{0, slot.Count - 1, addr}}
	for _, entry := range reply {
		fields := entry.elements
		if len(fields) < 3 {
			return t, errReply
		}
		first, last := fields[0].integer, fields[1].integer
		if fields[0].kind != integerKind || fields[1].kind != integerKind || first < 0 || last >= slot.Count {
			return t, errReply
		}
		for i := range fields[2:] {
			switch member, ok := memberAddr(fields[2+i], addr); {
			case ok && i == 0:
				t.ranges = append(t.ranges, slotRange{int(first), int(last), member})
			case ok && !slices.Contains(t.replicas, member):
				t.replicas = append(t.replicas, member)
			}
		}
	}
	if len(t.ranges) > 1 {
		t.ranges[0].master = t.ranges[1].master
	}
	return t, nil
}

func memberAddr(member value, asked string) (addr string, ok bool) {
	fields := member.elements
	if len(fields) < 2 {
		return "", false
	}
	return announcedAddr(fields[0].text+":"+strconv.FormatInt(fields[1].integer, 10), asked)
}

// announcedAddr turns a "host:port" from the server at asked into an address to dial. Servers write
// IPv6 without brackets, no host for their own, and "?" for one that they do not know.
func announcedAddr(announced, asked string) (addr string, ok bool) {
	i := strings.LastIndexByte(announced, ':')
	if i < 0 {
		return "", false
	}
	host, port := strings.Trim(announced[:i], "[]"), announced[i+1:]
	if host == "" {
		host, _, _ = net.SplitHostPort(asked)
	}
	return net.JoinHostPort(host, port), host != "?" && port != "0"
}
