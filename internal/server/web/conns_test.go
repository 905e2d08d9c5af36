package web

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// TestWebConnectionsAreFew: the port holds maxWebConns connections. One more replaces the oldest of
// the larger group, after that one's grace.
func TestWebConnectionsAreFew(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ firstActive, active, victim int }{
		{0, 0, 0},
		{0, 1, 1},
		{0, maxWebConns / 2, maxWebConns / 2},
		{1, maxWebConns/2 + 1, 1},
		{0, maxWebConns, 0},
	} {
		w := newWebConns()
		at := func(i int) time.Time { return time.Unix(1, int64(i)) }
		var conns []net.Conn
		for i := range maxWebConns {
			conns = append(conns, new(net.TCPConn))
			if w.graceLeft(at(i)) != 0 || w.record(conns[i], http.StateNew, at(i)) != nil {
				t.Fatalf("no room for connection %d", i)
			}
			if row.firstActive <= i && i < row.firstActive+row.active {
				w.record(conns[i], http.StateActive, at(i))
			}
		}
		now := at(row.victim).Add(webConnGrace)
		if before, after := w.graceLeft(now.Add(-1)), w.graceLeft(now); before != 1 || after != 0 {
			t.Errorf("%+v: waits of %v and %v around the end of the grace", row, before, after)
		}
		newest := new(net.TCPConn)
		if w.record(newest, http.StateNew, now) != conns[row.victim] {
			t.Errorf("%+v: another connection was closed", row)
		}
		w.record(conns[row.victim], http.StateIdle, now) // its handler ends late
		w.record(newest, http.StateClosed, now)
		if len(w.open) != maxWebConns-1 {
			t.Errorf("%+v: %d connections are counted", row, len(w.open))
		}
	}
}

// TestConsoleCommandsAreFew: the last free place is used and given back; without one a command is
// refused.
func TestConsoleCommandsAreFew(t *testing.T) {
	t.Parallel()
	running := make(chan struct{}, maxConsoleCommands)
	s := &Port{Options: Options{ACL: users(t), Accept: func(conn net.Conn) { conn.Close() }}, sessions: running}
	web := httptest.NewServer(posted(s, s.run))
	defer web.Close()
	for others := range maxConsoleCommands + 1 {
		response, err := http.Post(web.URL, "", strings.NewReader(`{"Words":["CL.TOP"]}`))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		refused := strings.Contains(string(body), errConsoleBusy.Error())
		if err != nil || refused != (others == maxConsoleCommands) {
			t.Fatalf("beside %d others: %s %v", others, body, err)
		}
		if !refused {
			running <- struct{}{}
		}
	}
}
