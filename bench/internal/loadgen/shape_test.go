//go:build unix

package loadgen

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/gcra"
)

func TestRepliesToTransactions(t *testing.T) {
	g, _ := newStepped(t, "", plain(10))
	g.SetShape(Shape{Transaction: 2})
	if sent := string(g.appendCalls(nil, 6)); strings.Count(sent, "EXEC") != 3 || strings.Count(sent, "CL.THROTTLE") != 6 {
		t.Errorf("%q", sent)
	}
	const decision = "*5\r\n:0\r\n:10000\r\n:9999\r\n:-1\r\n:3600\r\n"
	const first = "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n" + decision
	for cut := range len(first) + 1 {
		if n, err := g.nextReply([]byte(first[:cut]), 2); n != cut/len(first)*cut || err != nil {
			t.Errorf("%q: %d, %v", first[:cut], n, err)
		}
	}
	if _, err := g.nextReply([]byte(decision), 2); err == nil {
		t.Error("a decision outside its transaction is taken")
	}
}

func TestReconnectingChecksTotals(t *testing.T) {
	m := mock{tamper: func(n int, d *gcra.Decision) {
		if n == 30 {
			d.Remaining--
		}
	}}
	g, _ := newStepped(t, m.start(t), plain(10))
	if r, err := g.Reconnecting(t.Context(), 3, 29); err != nil || r.Calls != 29 {
		t.Fatalf("%d calls, %v", r.Calls, err)
	}
	if _, err := g.Reconnecting(t.Context(), 3, 1); err == nil {
		t.Error("a wrong decision is taken")
	}
}
