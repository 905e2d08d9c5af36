package relay

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/netip"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/testutil/fakenet"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// A fixture is a relay whose master the test plays.
type fixture struct {
	*Relay
	t            *testing.T
	port, master net.Listener
	masterIsGone atomic.Bool
	isUntrusted  atomic.Bool
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newFixture(t *testing.T, on network.Network) *fixture {
	f := &fixture{t: t, port: must(on.Listen("127.0.0.1", 0, 16)), master: must(on.Listen("127.0.0.1", 0, 16))}
	c, id := unittest.Config(t), strings.Repeat("a", 40)
	empty := cluster.New(cluster.Node{ID: id, Host: "127.0.0.1", Port: f.master.Addr().(*net.TCPAddr).Port})
	full := must(empty.Apply(&cluster.Change{Action: cluster.AddSlots, By: id, Slots: []cluster.Range{{Last: 16383}}}, 0))
	views := map[bool]*cluster.View{false: cluster.NewView(full, "", cluster.Rules{}), true: cluster.NewView(empty, "", cluster.Rules{})}
	f.Relay = New(Options{
		Config: func() *config.Config { return c }, Network: on, Warn: t.Logf,
		Map:            func() Map { return Map{View: views[f.masterIsGone.Load()], IsTrusted: !f.isUntrusted.Load()} },
		Admit:          func(*Client) error { return nil },
		MaxConnections: func() int { return 100 },
		MaxBytes:       2 * connectionBytes,
	})
	f.Start()
	t.Cleanup(func() {
		f.Stop()
		f.Wait()
		f.port.Close()
		f.master.Close()
		if s := f.Stats(); s.Open != 0 || s.Waiting != 0 || s.Relaying != 0 || s.MemoryBytes != 0 {
			t.Errorf("left over: %+v", s)
		}
	})
	return f
}

func inFakeTime(t *testing.T, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) { test(newFixture(t, fakenet.New().NewHost("127.0.0.1"))) })
}

func (f *fixture) dial() net.Conn {
	client := must(f.options.Network.Dial(f.t.Context(), "", f.port.Addr().String()))
	f.Take(must(f.port.Accept()))
	return client
}

// answer accepts a link, and answers its request.
func (f *fixture) answer(reply string) net.Conn {
	link := must(f.master.Accept())
	must(respclient.Read(bufio.NewReader(link)))
	fmt.Fprint(link, reply, "\r\n")
	return link
}

func (f *fixture) expectAll(conn net.Conn, want string) {
	f.t.Helper()
	if got, err := io.ReadAll(conn); err != nil || string(got) != want {
		f.t.Errorf("got %d bytes, %.200q, %v; want %.200q", len(got), got, err, want)
	}
}

func closeWrite(conn net.Conn) { _ = conn.(interface{ CloseWrite() error }).CloseWrite() }

func TestNothingIsSentBeforeTheMasterAccepts(t *testing.T) {
	inFakeTime(t, func(f *fixture) {
		client := f.dial()
		fmt.Fprint(client, "call")
		closeWrite(client)
		f.expectAll(f.answer("-"+string(ErrNotMaster)), "")
		link := f.answer("+OK")
		f.expectAll(link, "call")
		time.Sleep(time.Minute)
		fmt.Fprint(link, "reply")
		link.Close()
		f.expectAll(client, "reply")
	})
}

// A node that has just started has no route, and does not trust its map.
func TestFirstClientStartsTheSearch(t *testing.T) {
	inFakeTime(t, func(f *fixture) {
		f.masterIsGone.Store(true)
		time.Sleep(routeInterval + time.Millisecond)
		f.isUntrusted.Store(true)
		began, client := time.Now(), f.dial()
		f.answer("+OK").Close() // the probe
		f.answer("+OK").Close()
		f.expectAll(client, "")
		if took := time.Since(began); took > routeInterval/10 {
			f.t.Errorf("the client waited for %v", took)
		}
	})
}

func TestSlowReaderOutlastsItsRoute(t *testing.T) {
	inFakeTime(t, func(f *fixture) {
		client, link, replies := f.dial(), f.answer("+OK"), strings.Repeat("reply", 1<<20)
		time.Sleep(time.Second)
		go func() {
			fmt.Fprint(link, replies)
			link.Close()
		}()
		f.masterIsGone.Store(true)
		time.Sleep(time.Minute)
		f.expectAll(client, replies)
	})
}

func TestSilentMasterIsDropped(t *testing.T) {
	inFakeTime(t, func(f *fixture) {
		client, _ := f.dial(), f.answer("+OK")
		time.Sleep(time.Minute)
		f.masterIsGone.Store(true)
		began := time.Now()
		f.expectAll(client, "")
		if took := time.Since(began); took < lastReplyTimeout || took > 2*time.Second || f.Stats().TimedOut != 1 {
			f.t.Errorf("after %v: %+v", took, f.Stats())
		}
	})
}

func TestDeafClientDoesNotHoldUpAStop(t *testing.T) {
	inFakeTime(t, func(f *fixture) {
		_, link := f.dial(), f.answer("+OK")
		defer link.Close()
		go fmt.Fprint(link, strings.Repeat("reply", 1<<20))
		time.Sleep(time.Second)
		began := time.Now()
		f.Stop()
		f.Wait()
		if took := time.Since(began); took != stopTimeout {
			f.t.Errorf("it took %v", took)
		}
	})
}

func TestMemoryIsBounded(t *testing.T) {
	inFakeTime(t, func(f *fixture) {
		waiting, _ := f.dial(), f.dial()
		f.expectAll(f.dial(), "-ERR max number of clients reached: relayed connections use their whole share of this node's memory\r\n")
		f.Stop()
		f.expectAll(waiting, "")
	})
}

func TestCallOfAClientThatTimedOutIsDropped(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux is asked whether a peer has closed")
	}
	f := newFixture(t, network.OS{})
	client := f.dial()
	fmt.Fprint(client, "call")
	client.Close()
	f.answer("-" + string(ErrNotMaster)).Close() // so the wait has begun
	time.Sleep(staleAfter)
	link := f.answer("+OK")
	defer link.Close()
	f.expectAll(link, "")
}

func TestRequest(t *testing.T) {
	client := &Client{Peer: netip.MustParseAddrPort("[fe80::1]:5"), Local: netip.MustParseAddrPort("10.0.0.1:6380"), TLS: true}
	for line, want := range map[string]Request{
		"RELAY id": {"id", nil},
		"relay id [fe80::1%\x1b]:5 10.0.0.1:6380 tls": {"id", client},
	} {
		if got, err := ParseRequest(unittest.Words(line)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v, %v", line, got, err)
		}
	}
	const head = "RELAY id 10.0.0.2:5 10.0.0.1:6380 "
	for _, line := range []string{"RELAY", "OTHER id", head, head + "udp", head + "tcp x", head + "tls x", "RELAY id name:5 10.0.0.1:6380 tcp"} {
		if _, err := ParseRequest(unittest.Words(line)); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}
