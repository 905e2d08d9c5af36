package relay

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"

	"github.com/cellserver/cellserver/internal/server/argv"
)

// A Request asks a node to take a link as a client's connection:
//
//	CLUSTER BUS RELAY node [peer local tcp|tls [certificate ...]]
//
// Without a client, it only asks whether the node would. Being part of CLUSTER BUS, it needs no
// permission that nodes do not have anyway.
type Request struct {
	Node   string  // the ID of the node for which it is meant
	Client *Client // nil: none
}

// A Client describes a connection to the relay.
type Client struct {
	Peer, Local  netip.AddrPort
	TLS          bool
	Certificates []*x509.Certificate // the client has proved to the relay that it has the first one's key
}

// The master's refusals of a Request. The relay tries again only after ErrNotMaster.
const (
	ErrNotMaster   = argv.ReplyError("TRYAGAIN This node is not the only master, or may not decide now")
	ErrNeedsTLS    = argv.ReplyError("DENIED The master accepts clients only by TLS")
	errCertificate = argv.ReplyError("DENIED The master needs a client certificate that one of its authorities has signed")
)

func describe(conn net.Conn) *Client {
	c := &Client{Peer: addressOf(conn.RemoteAddr()), Local: addressOf(conn.LocalAddr())}
	if secure, isTLS := conn.(*tls.Conn); isTLS {
		c.TLS, c.Certificates = true, secure.ConnectionState().PeerCertificates
	}
	return c
}

func addressOf(address net.Addr) netip.AddrPort {
	parsed, _ := netip.ParseAddrPort(address.String()) // the port has only TCP listeners
	return parsed
}

// IsLocal reports whether the client is on the relay's machine.
func (c *Client) IsLocal() bool { return c.Peer.Addr().IsLoopback() }

// CheckCertificate returns an error if a TLS handshake with that configuration would refuse the client.
func (c *Client) CheckCertificate(config *tls.Config) error {
	switch {
	case config.ClientAuth == tls.RequireAndVerifyClientCert && len(c.Certificates) == 0:
		return errCertificate
	case config.ClientAuth == tls.NoClientCert || len(c.Certificates) == 0:
		return nil
	}
	options := x509.VerifyOptions{
		Roots: config.ClientCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, certificate := range c.Certificates[1:] {
		options.Intermediates.AddCert(certificate)
	}
	if _, err := c.Certificates[0].Verify(options); err != nil {
		return errCertificate
	}
	return nil
}

func (r Request) words() []string {
	words, c := []string{"CLUSTER", "BUS", "RELAY", r.Node}, r.Client
	if c == nil {
		return words
	}
	words = append(words, c.Peer.String(), c.Local.String())
	if !c.TLS {
		return append(words, "tcp")
	}
	words = append(words, "tls")
	for _, certificate := range c.Certificates {
		words = append(words, string(certificate.Raw))
	}
	return words
}

// ParseRequest reads the words after CLUSTER BUS. The certificates point into them.
func ParseRequest(words [][]byte) (r Request, err error) {
	if len(words) != 2 && len(words) < 5 || !argv.Is(words[0], "RELAY") {
		return r, argv.ErrSyntax
	}
	r.Node = string(words[1])
	if len(words) == 2 {
		return r, nil
	}
	c := &Client{Peer: parseAddress(words[2]), Local: parseAddress(words[3]), TLS: argv.Is(words[4], "tls")}
	if !c.Peer.IsValid() || !c.Local.IsValid() || !c.TLS && (!argv.Is(words[4], "tcp") || len(words) > 5) {
		return r, argv.ErrSyntax
	}
	for _, word := range words[5:] {
		certificate, err := x509.ParseCertificate(word)
		if err != nil {
			return r, errCertificate
		}
		c.Certificates = append(c.Certificates, certificate)
	}
	r.Client = c
	return r, nil
}

// parseAddress returns an invalid address for other text. It drops an IPv6 zone, which can be any
// text and would end up in logs.
func parseAddress(word []byte) netip.AddrPort {
	address, _ := netip.ParseAddrPort(string(word))
	return netip.AddrPortFrom(address.Addr().WithZone(""), address.Port())
}
