package peer

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/bounded"
)

// This file keeps nodes in touch while their certificates are being replaced.

// lastGood has the last *tls.Config that the files of each config.TLSOptions have given. Like the files,
// it is shared by all servers of the process.
var lastGood sync.Map

// outgoingTLS is masterTLS, but falls back on its last result while the files are not usable.
func outgoingTLS(o config.TLSOptions) (*tls.Config, error) {
	cutShort := CheckWhole(o)
	settings, err := masterTLS(o)
	if last, found := lastGood.Load(o); found && (err != nil || cutShort != nil) {
		return last.(*tls.Config), nil
	}
	if err == nil {
		lastGood.Store(o, settings)
	}
	return settings, err
}

// CheckWhole returns an error if a file ends within a certificate or key. A chain, or a list of
// authorities, would otherwise load without its last entries.
func CheckWhole(o config.TLSOptions) error {
	for _, path := range filesOf(o) {
		content, _ := bounded.ReadPEM(path) // loading reports that
		if bytes.Count(content, []byte("-----")) < 4*bytes.Count(content, []byte("-----BEGIN")) {
			return fmt.Errorf("%s is cut short", path)
		}
	}
	return nil
}

// BreaksTLS reports whether two servers could no longer connect to each other if only one of them went
// from one configuration to the next.
func BreaksTLS(before, next *config.Config) bool {
	old, changed := TLSOptions(before), TLSOptions(next)
	return old != changed && !refuses(old, old) && (refuses(old, changed) || refuses(changed, old))
}

// refuses reports whether the certificates or versions of two servers rule out a connection.
func refuses(from, to config.TLSOptions) bool {
	client, err := masterTLS(from)
	if err != nil {
		return true
	}
	server, err := LoadTLS(&to)
	if err != nil || client.MaxVersion != 0 && client.MaxVersion < server.MinVersion {
		return true
	}
	if client.VerifyConnection(tls.ConnectionState{PeerCertificates: chainOf(server)}) != nil {
		return true
	}
	return server.ClientAuth != tls.NoClientCert && verify(chainOf(client), server.ClientCAs, x509.ExtKeyUsageClientAuth) != nil
}

func chainOf(settings *tls.Config) []*x509.Certificate {
	chain, _ := x509.ParseCertificates(bytes.Join(settings.Certificates[0].Certificate, nil)) // verify refuses none
	return chain
}

// verify checks that one of the authorities has signed the first certificate, for any name.
func verify(chain []*x509.Certificate, authorities *x509.CertPool, usage x509.ExtKeyUsage) error {
	if len(chain) == 0 {
		return errors.New("there is no certificate")
	}
	options := x509.VerifyOptions{Roots: authorities, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}}
	for _, certificate := range chain[1:] {
		options.Intermediates.AddCert(certificate)
	}
	_, err := chain[0].Verify(options)
	return err
}
