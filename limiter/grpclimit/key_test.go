package grpclimit_test

import (
	"net"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/grpclimit"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

func TestIdentitiesStayApart(t *testing.T) {
	key := grpclimit.Join(grpclimit.Metadata("User-Bin", nil), grpclimit.Method)
	conn := connect(t, newLimiter(t, limiter.Config{}), grpclimit.Config{Limits: hourly("api", 1), Key: key})
	long := strings.Repeat("x", 1<<16)
	for _, want := range []codes.Code{codes.OK, codes.ResourceExhausted} {
		check(t, conn, want)
		for _, user := range []string{"a", "{a}", "a\n", "unknown", "user-bin@unknown", long, long + "y"} {
			check(t, conn, want, "user-bin", user)
		}
	}
	check(t, conn, codes.ResourceExhausted, "user-bin", "")
	check(t, conn, codes.ResourceExhausted, "user-bin", "a", "user-bin", "more")
	if _, _, err := sendAll(t, conn, 0); err != nil {
		t.Errorf("another method: %v", err)
	}
}

func TestMetadataHasTheKeyOfHeader(t *testing.T) {
	r := httptest.NewRequest("GET", "/", nil)
	r.Header.Set("X-API-Key", "alice")
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("x-api-key", "alice"))
	if got, want := grpclimit.Metadata("x-api-key", nil)(ctx, ""), httplimit.Header("X-API-Key", nil)(r); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSpellingsHaveOneKey(t *testing.T) {
	conn := connect(t, newLimiter(t, limiter.Config{}), grpclimit.Config{
		Limits: hourly("api", 1), Key: grpclimit.Metadata("authorization", nil),
	})
	check(t, conn, codes.OK, "authorization", "Bearer t")
	check(t, conn, codes.ResourceExhausted, "authorization", "bearer  t ")
	check(t, conn, codes.OK, "authorization", "Bearer T")
}

func TestHostIsTheAuthority(t *testing.T) {
	l, config := newLimiter(t, limiter.Config{}), grpclimit.Config{Limits: hourly("api", 1), Key: grpclimit.Metadata("Host", nil)}
	check(t, connect(t, l, config, grpc.WithAuthority("a.test")), codes.OK)
	check(t, connect(t, l, config, grpc.WithAuthority("b.test")), codes.OK)
	check(t, connect(t, l, config, grpc.WithAuthority("A.test:81")), codes.ResourceExhausted)
}

func TestClientAddress(t *testing.T) {
	tcp := func(addr string) *peer.Peer {
		return &peer.Peer{Addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr))}
	}
	unix := &peer.Peer{Addr: &net.UnixAddr{Name: "10.0.0.1:1"}, LocalAddr: &net.UnixAddr{}}
	proxied := grpclimit.ClientAddress{TrustedProxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}
	for _, test := range []struct {
		client grpclimit.ClientAddress
		peer   *peer.Peer
		want   string
	}{
		{grpclimit.ClientAddress{TrustedProxies: []netip.Prefix{}}, tcp("10.0.0.1:1"), "10.0.0.1"},
		{grpclimit.ClientAddress{IPv6Bits: 48}, tcp("[2001:db8:1:2::3]:1"), "2001:db8:1::/48"},
		{grpclimit.ClientAddress{TrustUnixSocket: true}, unix, "203.0.113.7"},
		{grpclimit.ClientAddress{}, tcp("[64:ff9b::198.51.100.1]:1"), "198.51.100.1"},
		{proxied, tcp("10.0.0.1:1"), "203.0.113.7"},
		{proxied, tcp("192.0.2.1:1"), "192.0.2.1"},
		{proxied, unix, "unknown"},
		{proxied, &peer.Peer{}, "unknown"},
	} {
		md := metadata.Pairs("x-forwarded-for", "198.51.100.1", "x-forwarded-for", "203.0.113.7")
		ctx := peer.NewContext(metadata.NewIncomingContext(t.Context(), md), test.peer)
		if got := test.client.Key(ctx, ""); got != test.want {
			t.Errorf("%+v, peer %v: got %q, want %q", test.client, test.peer.Addr, got, test.want)
		}
	}
}
