package web

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/config"
)

// TestForwardingLendsNoRights: the other node hears nothing, not even a password, from a browser
// that would gain by this node's address or certificate. The connections are pipes.
func TestForwardingLendsNoRights(t *testing.T) {
	const here, there = "127.0.0.1", "192.0.2.1"
	const proxy = "127.0.0.9" // on this machine; it adds a forwarding header
	const none, made, alice = ``, `"Password":"made up",`, `"User":"alice","Password":"secret",`
	for _, row := range []struct {
		browser, node string
		tls           bool
		credentials   string
		heard         string
		err           error
	}{
		{here, here, false, none, `["DEL" "k"]`, nil},
		{here, there, false, none, `["DEL" "k"]`, nil},
		{there, there, false, alice, `["AUTH" "alice" "secret"] ["DEL" "k"]`, nil},
		{there, here, false, none, "", errForwardLoopback},
		{there, here, false, alice, "", errForwardLoopback},
		{there, there, false, none, "", errForwardPassword},
		{there, there, false, made, "", errForwardPassword},
		{proxy, here, false, alice, "", errForwardLoopback},
		{proxy, there, false, alice, `["AUTH" "alice" "secret"] ["DEL" "k"]`, nil},
		{here, here, true, none, "", errForwardPassword},
		{here, here, true, made, "", errForwardPassword},
	} {
		replies := func(last string) []string {
			if row.credentials == none {
				return []string{last}
			}
			return []string{"+OK", last}
		}
		heard, view := make(chan string, 1), viewOfOtherNode(t)
		p, _ := open(t, Options{
			ACL: users(t), View: func() *cluster.View { return view },
			Accept: answering(make(chan string, 1), replies("-MOVED 7 not-in-the-map:1")...),
			DialNode: func(_ context.Context, node *cluster.Node) (net.Conn, error) {
				if node != view.Owner(7) {
					return nil, errors.New("another node than the slot's owner")
				}
				ours, theirs := net.Pipe()
				go answering(heard, replies(":1")...)(theirs)
				address := &net.TCPAddr{IP: net.ParseIP(row.node)}
				if row.tls {
					return tls.Client(&addressed{ours, address, address}, new(tls.Config)), nil
				}
				return &addressed{ours, address, address}, nil
			},
		})
		request := httptest.NewRequest("POST", "http://localhost/command", strings.NewReader(`{`+row.credentials+`"Follow":true,"Words":["DEL","k"]}`))
		request.RemoteAddr = row.browser + ":1"
		if row.browser == proxy {
			request.Header.Set("X-Forwarded-For", here)
		}
		response := httptest.NewRecorder()
		p.server.Handler.ServeHTTP(response, request)
		want := `{"reply":1}`
		if row.err != nil {
			want = `{"reply":null,"error":"this is kept on the node 127.0.0.2:7: ` + row.err.Error() + `"}`
		}
		if got := response.Body.String(); got != want+"\n" {
			t.Errorf("%+v: %s", row, got)
		} else if got := <-heard; got != row.heard {
			t.Errorf("%+v: the node got %s", row, got)
		}
	}
}

func TestReplicaShowsItsMastersRanking(t *testing.T) {
	view := viewOfOtherNode(t)
	follows, err := view.Apply(&cluster.Change{Action: cluster.Replicate, By: view.Self.ID, Node: view.Owner(7).ID}, 2)
	if err != nil {
		t.Fatal(err)
	}
	for view, want := range map[*cluster.View]string{view: "own", cluster.NewView(follows, view.Self.ID, cluster.Rules{}): "its"} {
		ranking := func(key string) func(net.Conn) {
			return answering(make(chan string, 1), "*2\r\n$3\r\n"+key+"\r\n:5")
		}
		p, _ := open(t, Options{
			ACL: users(t), View: func() *cluster.View { return view }, Accept: ranking("own"),
			Config: func() *config.Config { return new(config.Default()) },
			DialNode: func(context.Context, *cluster.Node) (net.Conn, error) {
				ours, theirs := net.Pipe()
				go ranking("its")(theirs)
				return ours, nil
			},
		})
		request := httptest.NewRequest("POST", "http://localhost/command", strings.NewReader(`{"Quoted":true,"Words":["CL.TOP","9","WITHSCORES"]}`))
		request.RemoteAddr = "127.0.0.1:1"
		response := httptest.NewRecorder()
		p.server.Handler.ServeHTTP(response, request)
		if got := response.Body.String(); !strings.Contains(got, `"name":"`+want+`"`) {
			t.Errorf("got %s, want the key %s", got, want)
		}
	}
}

// viewOfOtherNode returns a map in which another node has slot 7.
func viewOfOtherNode(t *testing.T) *cluster.View {
	self := cluster.Node{ID: strings.Repeat("a", 40), Host: "127.0.0.1", Port: 7}
	other := cluster.Node{ID: strings.Repeat("b", 40), Host: "127.0.0.2", Port: 7}
	both, err := cluster.New(self).Apply(&cluster.Change{Action: cluster.Join, Joins: &other, Slots: []cluster.Range{{First: 7, Last: 7}}}, 1)
	if err != nil {
		t.Fatal(err)
	}
	return cluster.NewView(both, self.ID, cluster.Rules{})
}
