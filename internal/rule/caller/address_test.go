package caller

import (
	"net"
	"net/netip"
	"strings"
	"testing"
)

var proxies = Addresses{TrustedProxies: []netip.Prefix{
	netip.MustParsePrefix("10.0.0.0/8"),
	netip.MustParsePrefix("fe80::/10"),
	netip.MustParsePrefix("::ffff:172.16.0.0/108"),
	{},
}}

func TestClient(t *testing.T) {
	const proxy = "10.0.0.1:80"
	for _, test := range []struct {
		name, remote string
		lines        []string
		want         string
	}{
		{"direct", "203.0.113.7:1", nil, "203.0.113.7"},
		{"untrusted peer", "203.0.113.7:1", []string{"198.51.100.1"}, "203.0.113.7"},
		{"peer without port", "203.0.113.7", nil, "203.0.113.7"},
		{"mapped peer", "[::ffff:203.0.113.7]:1", nil, "203.0.113.7"},
		{"unreadable peer", "pipe", []string{"198.51.100.1"}, "unknown"},
		{"proxy without header", proxy, nil, "10.0.0.1"},
		{"one proxy", proxy, []string{"203.0.113.7"}, "203.0.113.7"},
		{"two proxies", proxy, []string{"198.51.100.1, 203.0.113.7,\t10.0.0.2"}, "203.0.113.7"},
		{"several lines", proxy, []string{"198.51.100.1", "203.0.113.7", "10.0.0.2"}, "203.0.113.7"},
		{"only proxies", proxy, []string{"10.0.0.3, 10.0.0.2"}, "10.0.0.3"},
		{"garbage left of the client", proxy, []string{"x, 203.0.113.7"}, "203.0.113.7"},
		{"garbage from a proxy", proxy, []string{"198.51.100.1, unix:, 10.0.0.2"}, "10.0.0.2"},
		{"empty entry", proxy, []string{"198.51.100.1,"}, "10.0.0.1"},
		{"empty line", proxy, []string{"198.51.100.1", ""}, "10.0.0.1"},
		{"port", proxy, []string{"203.0.113.7:4711"}, "203.0.113.7"},
		{"IPv6", proxy, []string{"2001:DB8:0:1:2::3"}, "2001:db8:0:1::/64"},
		{"IPv6 with port", proxy, []string{"[2001:db8::1]:4711"}, "2001:db8::/64"},
		{"IPv6 in brackets", proxy, []string{"[2001:db8::1]"}, "2001:db8::/64"},
		{"zones", "[fe80::1%eth0]:1", []string{"2001:db8::1%a, fe80::2%b"}, "2001:db8::/64"},
		{"mapped entries", "[::ffff:10.0.0.1]:1", []string{"::ffff:203.0.113.7"}, "203.0.113.7"},
		{"NAT64", proxy, []string{"64:ff9b::198.51.100.1"}, "198.51.100.1"},
		{"NAT64 peer", "[64:ff9b::c633:6402]:1", nil, "198.51.100.2"},
		{"NAT64 for local use", proxy, []string{"64:ff9b:1::198.51.100.1"}, "64:ff9b:1::c633:6401/128"},
		{"NAT64 is no way to be trusted", "[64:ff9b::10.0.0.1]:1", []string{"203.0.113.7"}, "64:ff9b::a00:1/128"},
		{"beside NAT64", proxy, []string{"64:ff9b:2::1"}, "64:ff9b:2::/64"},
		{"mapped network", "172.16.0.1:1", []string{"203.0.113.7"}, "203.0.113.7"},
	} {
		if got := proxies.Key(proxies.Client(nil, test.remote, test.lines)); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestUnixPeer(t *testing.T) {
	local, lines := &net.UnixAddr{Net: "unix"}, []string{"198.51.100.1, 203.0.113.7"}
	for _, remote := range []string{"", "@", "10.0.0.1:80"} {
		if got := proxies.Client(local, remote, lines); got.IsValid() {
			t.Errorf("untrusted peer %q: got %v", remote, got)
		}
		trusting := Addresses{TrustUnixSocket: true}
		if got := trusting.Client(local, remote, lines).String(); got != "203.0.113.7" {
			t.Errorf("trusted peer %q: got %v", remote, got)
		}
		if got := trusting.Client(local, remote, nil); got.IsValid() {
			t.Errorf("trusted peer %q without header: got %v", remote, got)
		}
	}
}

func TestIPv6Bits(t *testing.T) {
	client := netip.MustParseAddr("2001:db8:1:2::3")
	for bits, want := range map[int]string{
		-1: "2001:db8:1:2::/64", 0: "2001:db8:1:2::/64", 129: "2001:db8:1:2::/64",
		1: "::/1", 48: "2001:db8:1::/48", 128: "2001:db8:1:2::3/128",
	} {
		if got := (Addresses{IPv6Bits: bits}).Key(client); got != want {
			t.Errorf("IPv6Bits %d: got %q, want %q", bits, got, want)
		}
	}
}

// Whatever a client sends, it is the address that the proxy appends.
func FuzzForgedForwardedFor(f *testing.F) {
	for _, seed := range []string{
		"", ",", "198.51.100.1", "10.0.0.9", "198.51.100.1, 10.0.0.9", `"`, "[", "::1%",
		strings.Repeat("10.0.0.9,", 1000),
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, forged string) {
		for _, got := range []netip.Addr{
			proxies.Client(nil, "203.0.113.7:1", []string{forged}),
			proxies.Client(nil, "10.0.0.1:1", []string{forged + ", 203.0.113.7"}),
			proxies.Client(nil, "10.0.0.1:1", []string{forged, "203.0.113.7, 10.0.0.2"}),
		} {
			if got.String() != "203.0.113.7" {
				t.Errorf("%q made the client %v", forged, got)
			}
		}
		if got := proxies.Client(nil, "10.0.0.1:1", []string{forged}); !got.IsValid() || got.Zone() != "" {
			t.Errorf("%q from a proxy gave %v", forged, got)
		}
	})
}
