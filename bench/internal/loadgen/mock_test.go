//go:build unix

package loadgen

import (
	"bufio"
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/resp"
)

// A mock answers CL.THROTTLE at a time that stands still.
type mock struct {
	// tamper, if set, may change the n-th decision, from 1 on, before it is stored and sent.
	tamper func(n int, d *gcra.Decision)

	mu    sync.Mutex
	tats  map[string]int64
	calls map[string]int // by key
	total int
}

// start returns the mock's address.
func (m *mock) start(t *testing.T) string {
	m.tats, m.calls = map[string]int64{}, map[string]int{}
	return listen(t, func(c net.Conn) {
		in, out := bufio.NewReader(c), []byte(nil)
		for {
			call, err := respclient.Read(in)
			if err != nil {
				return
			}
			d := m.decide(call)
			out = resp.AppendThrottle(out, d.Limited, d.Limit, d.Remaining, d.RetryAfter, d.ResetAfter)
			if in.Buffered() == 0 {
				if _, err := c.Write(out); err != nil {
					return
				}
				out = out[:0]
			}
		}
	})
}

func (m *mock) decide(call respclient.Reply) (d gcra.Decision) {
	m.mu.Lock()
	defer m.mu.Unlock()
	integer := func(i int) int64 {
		n, _ := strconv.ParseInt(call.Elements[i].Text, 10, 64)
		return n
	}
	key, limit := call.Elements[1].Text, gcra.Limit{MaxBurst: integer(2), Count: integer(3), Period: integer(4)}
	if err := gcra.Decide(m.tats[key], 0, &limit, integer(5), &d); err != nil {
		panic(err)
	}
	m.calls[key]++
	if m.total++; m.tamper != nil {
		m.tamper(m.total, &d)
	}
	m.tats[key] = d.TAT
	return d
}

// listen serves each connection with the function, and closes it then.
func listen(t *testing.T, serve func(net.Conn)) (address string) {
	return testenv.ServeOnLoopback(t, func(c net.Conn) {
		defer c.Close()
		serve(c)
	}).String()
}
