package middleware

import (
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
)

func TestSharedKeyIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	trusting := Addresses{TrustedProxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, TrustUnixSocket: true}
	everybody := Addresses{TrustedProxies: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}}
	forwarded, unix := []string{"203.0.113.7"}, new(net.UnixAddr)
	for _, test := range []struct {
		addresses    Addresses
		local        net.Addr
		remote       string
		forwardedFor []string
		key, warning string
	}{
		{Addresses{}, nil, "10.0.0.1:1", nil, "10.0.0.1", ""},
		{trusting, nil, "10.0.0.1:1", forwarded, "203.0.113.7", ""},
		{trusting, unix, "@", forwarded, "203.0.113.7", ""},
		{Addresses{}, nil, "192.0.2.1:1", forwarded, "192.0.2.1", "TrustedProxies"},
		{Addresses{TrustedProxies: []netip.Prefix{}}, nil, "10.0.0.1:1", forwarded, "10.0.0.1", ""},
		{trusting, nil, "192.0.2.1:1", forwarded, "192.0.2.1", "peer=192.0.2.1"},
		{Addresses{}, unix, "@", nil, "unknown", "TrustUnixSocket"},
		{Addresses{}, nil, "203.0.113.7, 10.0.0.9", nil, "unknown", "TrustUnixSocket"},
		{trusting, nil, "", []string{"198.51.100.1, 203.0.113.7, 10.0.0.9"}, "203.0.113.7", ""},
		{everybody, nil, "192.0.2.1:1", []string{"198.51.100.1, 203.0.113.7"}, "203.0.113.7", "has all addresses"},
	} {
		log.Reset()
		warnedOfNoAddress.Store(false)
		warnedOfProxy.Store(false)
		warnedOfRange.Store(false)
		for range 2 {
			if key := AddressKey(test.addresses, test.local, test.remote, test.forwardedFor); key != test.key {
				t.Errorf("%+v has the key %q", test, key)
			}
		}
		if strings.Count(log.String(), "\n") != min(len(test.warning), 1) || !strings.Contains(log.String(), test.warning) {
			t.Errorf("%+v logs %q", test, &log)
		}
	}
}
