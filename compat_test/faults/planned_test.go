//go:build linux

package faulttest

import (
	"bufio"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestPlannedStops: handovers and rolling updates with new addresses answer every call of pipelined
// clients, count exactly those that they allow, and give no error but MOVED.
func TestPlannedStops(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, s := range []settings{{shards: 1, replicas: 2}, {shards: testenv.Size(2, 3), replicas: 1}} {
		t.Run(fmt.Sprintf("masters=%d", s.shards), func(t *testing.T) {
			t.Parallel()
			s.appendfsync = "everysec"
			// The full size has the timeout that we ship, which one failed election nearly uses up.
			c := startCluster(t, s, testenv.Size(longTimeout, "cluster-node-timeout 3000"))
			if testenv.Heavy() {
				keepProcessorsBusy(t)
			}
			var clients []*pipeliner
			for i, tag := range c.tags(max(2, 4/s.shards)) {
				clients = append(clients, startPipeliner(t, c.master(i%s.shards), tag))
			}
			replace := func(n *node) {
				stop(syscall.SIGTERM, n)
				c.startElsewhere(blackhole, n)
				c.settle()
			}
			handovers, updates := testenv.Size(1, 50), testenv.Size(1, 10)
			for i := range handovers {
				replace(c.master(i % s.shards))
			}
			for range updates {
				for _, n := range slices.Backward(c.nodes) {
					replace(n)
				}
			}
			for i, p := range clients {
				p.finish()
				counted := c.master(i%s.shards).do("GET %s", p.key).Text
				t.Logf("%s: %d allowed, %s counted, %d redirected, %d unanswered, errors %v",
					p.key, p.allowed, counted, p.redirected, p.unanswered, p.errors)
				if counted != fmt.Sprint(p.allowed) || len(p.errors) > 0 || p.redirected == 0 {
					t.Errorf("%s: the ledger differs, a call has failed, or none was redirected", p.key)
				}
				if p.unanswered > 0 && p.longestPause < excusedPause {
					t.Errorf("%s: %d calls got no reply", p.key, p.unanswered)
				}
			}
		})
	}
}

// keepProcessorsBusy competes with the servers and the clients until the test ends.
func keepProcessorsBusy(t *testing.T) {
	for range max(1, runtime.NumCPU()/2) {
		spinner := testenv.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
		must(t, spinner.Start())
		t.Cleanup(func() { _ = spinner.Wait() }) // the error says that it was killed
	}
}

const (
	// mapLag is how long a pipeliner goes on calling a node after its first MOVED, as a busy client does.
	mapLag = 150 * time.Millisecond
	// excusedPause is how long a pipeliner must have stood still to miss a node's last redirections.
	excusedPause = 750 * time.Millisecond
)

// A pipeliner increments one key every 2 ms without waiting for replies. Like a cluster client, it
// leaves its connections open, and may open a new one by a stale map.
type pipeliner struct {
	key     string
	stop    chan struct{}
	sending sync.WaitGroup

	mu       sync.Mutex
	target   *node
	next     *node // where MOVED has pointed; it becomes the target at switchAt
	switchAt time.Time
	conns    map[*node]*countedConn
	inFlight int

	allowed, redirected, unanswered int
	errors                          map[string]int
	longestPause                    time.Duration
}

func startPipeliner(t *testing.T, master *node, tag string) *pipeliner {
	p := &pipeliner{key: tag + "ledger", stop: make(chan struct{}), target: master, conns: map[*node]*countedConn{}, errors: map[string]int{}}
	p.sending.Go(func() {
		for last := time.Now(); ; time.Sleep(2 * time.Millisecond) {
			select {
			case <-p.stop:
				return
			case <-t.Context().Done():
				return
			default:
			}
			p.longestPause, last = max(p.longestPause, time.Since(last)), time.Now()
			p.send()
		}
	})
	t.Cleanup(p.sending.Wait)
	return p
}

func (p *pipeliner) send() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next != nil && time.Now().After(p.switchAt) {
		p.target, p.next = p.next, nil
	}
	to := p.target
	if p.conns[to] == nil {
		conn, err := net.Dial("tcp", to.c.network.address(to.bindIP))
		if err != nil {
			p.next = to.c.nodes[(slices.Index(to.c.nodes, to)+1)%len(to.c.nodes)]
			p.switchAt = time.Time{}
			return
		}
		fmt.Fprint(conn, respclient.Encode("AUTH", password))
		p.conns[to] = &countedConn{Conn: conn}
		go p.receive(to, p.conns[to])
	}
	conn := p.conns[to]
	conn.inFlight++
	p.inFlight++
	fmt.Fprint(conn, respclient.Encode("INCR", p.key)) // a failure shows as a call without a reply
}

type countedConn struct {
	net.Conn
	inFlight int
}

func (p *pipeliner) receive(from *node, conn *countedConn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	_, err := respclient.Read(in) // to AUTH
	for err == nil {
		var reply respclient.Reply
		if reply, err = respclient.Read(in); err == nil {
			p.book(from, conn, reply)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unanswered += conn.inFlight
	p.inFlight -= conn.inFlight
	if p.conns[from] == conn {
		delete(p.conns, from)
	}
}

func (p *pipeliner) book(from *node, conn *countedConn, reply respclient.Reply) {
	p.mu.Lock()
	defer p.mu.Unlock()
	conn.inFlight--
	p.inFlight--
	switch {
	case reply.Err() == nil:
		p.allowed++
	case strings.HasPrefix(reply.Text, "MOVED "):
		p.redirected++
		if to := from.c.network.redirection("MOVED", reply); to != nil && from == p.target && p.next == nil {
			p.next, p.switchAt = to, time.Now().Add(mapLag)
			delete(p.conns, from) // it stays open, and the next call connects anew
		}
	default:
		p.errors[reply.Text]++
	}
}

// finish stops sending, and waits for the last replies.
func (p *pipeliner) finish() {
	close(p.stop)
	p.sending.Wait()
	eventually(p.target.c.t, "the last replies", func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.inFlight > 0 {
			return fmt.Errorf("%d calls are in flight", p.inFlight)
		}
		return nil
	})
}
