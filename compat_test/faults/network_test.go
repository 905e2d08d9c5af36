//go:build linux

package faulttest

import (
	"bufio"
	"io"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A network is the proxies between nodes. Its addresses are loopback IPs that share one port.
type network struct {
	t       *testing.T
	port    int
	lastIP  netip.Addr
	sockets map[string][]io.Closer // that occupy each IP

	mu      sync.Mutex
	changed *sync.Cond // of cuts
	cuts    map[link]cutMode
	holders map[string]*node // by IP
	conns   map[net.Conn]link
}

// A link is one direction between two nodes, by their names.
type link struct{ from, to string }

type cutMode string

const (
	reset cutMode = "reset" // connections are closed
	drop  cutMode = "drop"  // bytes arrive only after the cut, as when TCP retransmits them
)

// A vacancy is how an address behaves without a node.
type vacancy string

const (
	refusing  vacancy = "refusing"
	silent    vacancy = "silent"    // connections succeed, and get no answer
	blackhole vacancy = "blackhole" // attempts to connect time out
)

func newNetwork(t *testing.T) *network {
	nw := &network{
		t: t, port: testenv.FreePort(t), lastIP: netip.MustParseAddr("127.0.1.0"),
		sockets: map[string][]io.Closer{}, cuts: map[link]cutMode{},
		holders: map[string]*node{}, conns: map[net.Conn]link{},
	}
	nw.changed = sync.NewCond(&nw.mu)
	t.Cleanup(func() {
		for ip := range nw.sockets {
			nw.vacate(ip, refusing)
		}
		nw.heal()
	})
	return nw
}

func (nw *network) newIP() string {
	nw.lastIP = nw.lastIP.Next()
	return nw.lastIP.String()
}

func (nw *network) address(ip string) string { return net.JoinHostPort(ip, strconv.Itoa(nw.port)) }

func (nw *network) listen(ip string) (listener net.Listener) {
	// A child that another test has forked keeps the previous listener open until its exec.
	eventually(nw.t, "a free address", func() (err error) {
		listener, err = net.Listen("tcp", nw.address(ip))
		return err
	})
	nw.sockets[ip] = append(nw.sockets[ip], listener)
	return listener
}

// assign makes new connections to an IP reach a node.
func (nw *network) assign(ip string, n *node) {
	nw.vacate(ip, refusing)
	listener := nw.listen(ip)
	nw.mu.Lock()
	defer nw.mu.Unlock()
	nw.holders[ip] = n
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go nw.proxy(conn, ip, n)
		}
	}()
}

// vacate leaves an IP without a node.
func (nw *network) vacate(ip string, v vacancy) {
	for _, socket := range nw.sockets[ip] {
		socket.Close()
	}
	delete(nw.sockets, ip)
	nw.mu.Lock()
	delete(nw.holders, ip)
	nw.mu.Unlock()
	switch v {
	case silent:
		nw.listen(ip)
	case blackhole:
		// Linux drops SYNs while the backlog is full, and one connection fills a backlog of 0.
		raw, err := nw.listen(ip).(*net.TCPListener).SyscallConn()
		must(nw.t, err)
		must(nw.t, raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }))
		must(nw.t, err)
		// This fails if a node has filled it first.
		if conn, err := net.DialTimeout("tcp", nw.address(ip), 200*time.Millisecond); err == nil {
			nw.sockets[ip] = append(nw.sockets[ip], conn)
		}
	}
}

func (nw *network) holder(ip string) *node {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	return nw.holders[ip]
}

// redirection returns the node that a MOVED or ASK reply leads to, or nil.
func (nw *network) redirection(kind string, reply respclient.Reply) *node {
	words := strings.Fields(reply.Text)
	if len(words) != 3 || words[0] != kind {
		return nil
	}
	ip, _, _ := strings.Cut(words[2], ":")
	return nw.holder(ip)
}

var nodeName = regexp.MustCompile(`node\d`)

// proxy serves one connection. The user name in its first command tells which node dialed.
func (nw *network) proxy(source net.Conn, ip string, to *node) {
	defer source.Close()
	in := bufio.NewReader(source)
	auth, err := respclient.Read(in)
	if err != nil {
		return
	}
	out := link{nodeName.FindString(auth.Raw), to.name}
	if !nw.pass(out) || nw.holder(ip) != to {
		return
	}
	target, err := net.Dial("tcp", nw.address(to.bindIP))
	if err != nil {
		return
	}
	nw.mu.Lock()
	nw.conns[source] = out
	nw.mu.Unlock()
	go nw.forward(target, io.MultiReader(strings.NewReader(auth.Raw), in), out)
	nw.forward(source, target, link{out.to, out.from})
	nw.mu.Lock()
	delete(nw.conns, source)
	nw.mu.Unlock()
}

func (nw *network) forward(to net.Conn, from io.Reader, l link) {
	defer to.Close()
	buffer := make([]byte, 8<<10)
	for {
		n, err := from.Read(buffer)
		if !nw.pass(l) || err != nil { // a cut also hides that the other side has closed
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// pass waits while a link drops packets, and reports whether it is intact then.
func (nw *network) pass(l link) bool {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	for nw.cuts[l] == drop {
		nw.changed.Wait()
	}
	return nw.cuts[l] != reset
}

// cut separates two groups of nodes until heal.
func (nw *network) cut(mode cutMode, left, right []*node) {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	for _, a := range left {
		for _, b := range right {
			nw.cuts[link{a.name, b.name}], nw.cuts[link{b.name, a.name}] = mode, mode
		}
	}
	for conn, l := range nw.conns {
		if nw.cuts[l] == reset {
			conn.Close()
		}
	}
}

func (nw *network) heal() {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	clear(nw.cuts)
	nw.changed.Broadcast()
}
