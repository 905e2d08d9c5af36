package limiter

import (
	"bufio"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// A scriptedNetwork has servers that answer by a function. Other addresses refuse connections.
type scriptedNetwork struct {
	mu      sync.Mutex
	servers map[string]script
	conns   map[string][]net.Conn
	heard   map[string]int // by address and command
}

// A script returns the reply to a command, or "" for none.
type script func(args []string) string

func (n *scriptedNetwork) set(addr string, s script) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.servers[addr] = s
}

func (n *scriptedNetwork) cut(addr string) {
	n.mu.Lock()
	for _, conn := range n.conns[addr] {
		conn.Close()
	}
	n.mu.Unlock()
	synctest.Wait()
}

func (n *scriptedNetwork) count(addr, command string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.heard[addr+" "+command]
}

func (n *scriptedNetwork) dial(addr string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.servers[addr] == nil {
		return nil, errors.New("connection refused")
	}
	client, server := net.Pipe()
	n.conns[addr] = append(n.conns[addr], server)
	go func() {
		defer server.Close()
		for in := bufio.NewReader(server); ; {
			request, err := respclient.Read(in)
			if err != nil {
				return
			}
			var args []string
			for _, element := range request.Elements {
				args = append(args, element.Text)
			}
			n.mu.Lock()
			n.heard[addr+" "+args[0]]++
			answer := n.servers[addr]
			n.mu.Unlock()
			if answer == nil {
				return
			}
			if reply := answer(args); reply != "" {
				server.Write([]byte(reply))
			}
		}
	}()
	return client, nil
}

// throughSentinels returns a Limiter whose URL names the Sentinels s1:1 to s<count>:1.
func throughSentinels(t *testing.T, count int, servers map[string]script) (*Limiter, *scriptedNetwork) {
	t.Helper()
	n := &scriptedNetwork{servers: servers, conns: map[string][]net.Conn{}, heard: map[string]int{}}
	url := "redis://s1:1?master_set=limiter"
	for i := 2; i <= count; i++ {
		url += fmt.Sprintf("&addr=s%d:1", i)
	}
	l, err := newLimiter(Config{URL: url, Logger: slog.New(slog.DiscardHandler)}, n.dial)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		l.Close()
		time.Sleep(time.Minute) // a bubble's goroutines must have ended
	})
	return l, n
}

// sentinelNaming is a Sentinel that names the master on this host, or none for "", and has these peers.
func sentinelNaming(host string, peers ...string) script {
	return func(args []string) string {
		switch {
		case args[0] == "HELLO":
			return "%1\r\n+proto\r\n:3\r\n"
		case args[0] != "SENTINEL":
			return "+OK\r\n"
		case args[1] == "SENTINELS":
			reply := fmt.Sprintf("*%d\r\n", len(peers))
			for _, peer := range peers {
				reply += "%2\r\n+ip\r\n+" + peer + "\r\n+port\r\n+1\r\n"
			}
			return reply
		case host == "":
			return "_\r\n"
		}
		return "*2\r\n+" + host + "\r\n+1\r\n"
	}
}

// serverAs is a server that allows every call, with so many tokens left, and whose user lacks ROLE.
func serverAs(role string, left int) script {
	return func(args []string) string {
		switch args[0] {
		case "HELLO":
			return "%2\r\n+proto\r\n:3\r\n+role\r\n+" + role + "\r\n"
		case "PING":
			return "+PONG\r\n"
		case "CL.PTHROTTLE":
			return fmt.Sprintf("*5\r\n:0\r\n:5\r\n:%d\r\n:-1\r\n:1000\r\n", left)
		}
		return "-NOPERM this user has no permissions to run the command\r\n"
	}
}

func silentServer([]string) string { return "" }

func TestSentinelThatAnsweredStaysFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := throughSentinels(t, 3, map[string]script{
			"s1:1": sentinelNaming(""), "s2:1": sentinelNaming("new", "peer"),
			"s3:1": sentinelNaming("old"), "peer:1": sentinelNaming("old"),
			"old:1": serverAs("master", 1), "new:1": serverAs("master", 2),
		})
		for range 20 {
			wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 2 left")
			n.cut("new:1")
			time.Sleep(700 * time.Millisecond)
		}
		if got := n.count("s1:1", "SENTINEL") + n.count("s3:1", "SENTINEL") + n.count("peer:1", "SENTINEL"); got != 1 {
			t.Errorf("the other Sentinels were asked %d times, want 1", got)
		}
	})
}

func TestUselessSentinelIsPassedOver(t *testing.T) {
	for name, first := range map[string]script{
		"down": nil, "silent": silentServer, "unaware": sentinelNaming(""), "names an unknown host": sentinelNaming("?"),
		"names a replica": sentinelNaming("replica"), "names a dead server": sentinelNaming("dead"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				l, _ := throughSentinels(t, 2, map[string]script{
					"s1:1": first, "s2:1": sentinelNaming("new"),
					"replica:1": serverAs("replica", 1), "new:1": serverAs("master", 2),
				})
				wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 2 left")
				if took := time.Since(start); took > 250*time.Millisecond {
					t.Errorf("connecting took %v", took)
				}
			})
		})
	}
}

func TestNewConnectionAsksTheSentinelsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := throughSentinels(t, 1, map[string]script{
			"s1:1": sentinelNaming("old"), "old:1": serverAs("master", 1), "new:1": serverAs("master", 2),
		})
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 1 left")
		n.set("s1:1", sentinelNaming("new"))
		n.cut("old:1")
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 2 left")

		n.set("s1:1", nil) // the last master will do
		n.cut("new:1")
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 2 left")
	})
}

func TestFailoverWithoutALostConnection(t *testing.T) {
	for name, test := range map[string]struct {
		sentinel, old script
		within        time.Duration
	}{
		"the old master answers":   {sentinelNaming("new"), serverAs("master", 1), 300 * time.Millisecond},
		"the old master is silent": {sentinelNaming("new"), silentServer, 300 * time.Millisecond},
		"only a peer is left":      {nil, serverAs("master", 1), 300 * time.Millisecond},
		"the Sentinel is silent":   {silentServer, silentServer, 1600 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, n := throughSentinels(t, 1, map[string]script{
					"s1:1": sentinelNaming("old", "peer"), "peer:1": sentinelNaming("new"),
					"old:1": serverAs("master", 1), "new:1": serverAs("master", 2),
				})
				time.Sleep(1100 * time.Millisecond)
				wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 1 left")
				n.set("s1:1", test.sentinel)
				n.set("old:1", test.old)
				time.Sleep(test.within)
				wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 2 left")
			})
		})
	}
}

func TestMasterWithoutHELLOIsAskedForItsRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := throughSentinels(t, 1, map[string]script{"s1:1": sentinelNaming("old"), "old:1": func(args []string) string {
			switch args[0] {
			case "HELLO":
				return "-ERR unknown command `HELLO`\r\n"
			case "CLIENT":
				return "+OK\r\n"
			case "ROLE":
				return "*3\r\n+master\r\n:0\r\n*0\r\n"
			}
			return serverAs("", 1)(args)
		}})
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 1 left")
	})
}

func TestErrorSaysWhatIsWrongWithTheSentinels(t *testing.T) {
	for want, second := range map[string]script{
		"no Sentinel named a master: s1:1: connection refused": nil,
		"s2:1: it does not know the URL's master_set":          sentinelNaming(""),
		"s2:1: WRONGPASS": func([]string) string { return "-WRONGPASS\r\n" },
		"replica:1: a Sentinel named this server, but it is not a ": sentinelNaming("replica"),
	} {
		synctest.Test(t, func(t *testing.T) {
			l, _ := throughSentinels(t, 2, map[string]script{"s2:1": second, "replica:1": serverAs("replica", 1)})
			if d := l.Allow(t.Context(), hourly); !strings.Contains(fmt.Sprint(d.Err), want) {
				t.Errorf("got %v, want %q", d.Err, want)
			}
		})
	}
}
