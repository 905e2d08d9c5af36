package settings

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/netip"
	"net/url"
	"slices"
)

func (in *input) grpcTLS() *tls.Config {
	cert, key, ca := in.option("tls-cert"), in.option("tls-key"), in.option("tls-client-ca")
	san := in.variable("GRPC_CLIENT_TLS_SAN")
	if !in.enabled("GRPC_SERVER_USE_TLS") && !in.hasFlag("tls-cert") {
		in.forbid("TLS is off for gRPC: give --tls-cert or set GRPC_SERVER_USE_TLS=true", cert, key, ca, san)
		return nil
	}
	if !cert.isSet() && !key.isSet() {
		in.fail("GRPC_SERVER_USE_TLS needs GRPC_SERVER_TLS_CERT and GRPC_SERVER_TLS_KEY")
	}
	pair := in.keyPair(cert, key)
	config := &tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair.current(), nil },
	}
	if !ca.isSet() {
		in.forbid("clients are not verified without GRPC_CLIENT_TLS_CACERT or --tls-client-ca", san)
		return config
	}
	// The system's authorities are left out: anyone can get a certificate from those.
	authorities := in.authorities(ca, x509.NewCertPool)
	config.ClientAuth = tls.RequireAnyClientCert
	config.VerifyConnection = func(state tls.ConnectionState) error {
		return verify(state, authorities.current(), san.text, x509.ExtKeyUsageClientAuth)
	}
	return config
}

func (in *input) xdsTLS(host string) *tls.Config {
	cert, key := in.variable("CONFIG_GRPC_XDS_CLIENT_TLS_CERT"), in.variable("CONFIG_GRPC_XDS_CLIENT_TLS_KEY")
	ca, san := in.variable("CONFIG_GRPC_XDS_SERVER_TLS_CACERT"), in.variable("CONFIG_GRPC_XDS_SERVER_TLS_SAN")
	if !in.enabled("CONFIG_GRPC_XDS_SERVER_USE_TLS") {
		in.forbid("CONFIG_GRPC_XDS_SERVER_USE_TLS is not true", cert, key, ca, san)
		return nil
	}
	config := in.clientTLS(cert, key)
	config.ServerName = san.text
	authorities, name := in.authorities(ca, systemAuthorities), cmp.Or(san.text, host, "localhost")
	verifyServerBy(config, func(state tls.ConnectionState) error {
		return verify(state, authorities.current(), name, x509.ExtKeyUsageServerAuth)
	})
	return config
}

func (in *input) storeTLS(u *url.URL) *tls.Config {
	cert, key := in.variable("REDIS_TLS_CLIENT_CERT"), in.variable("REDIS_TLS_CLIENT_KEY")
	ca := in.variable("REDIS_TLS_CACERT")
	anyName := in.enabled("REDIS_TLS_SKIP_HOSTNAME_VERIFICATION")
	if !in.enabled("REDIS_TLS") && u.Scheme != "rediss" {
		in.forbid("TLS is off for the store: set REDIS_TLS=true or use rediss://", cert, key, ca)
		if anyName {
			in.ignore("REDIS_TLS_SKIP_HOSTNAME_VERIFICATION", "TLS is off for the store")
		}
		return nil
	}
	config, authorities := in.clientTLS(cert, key), in.authorities(ca, systemAuthorities)
	switch {
	case anyName:
		verifyServerBy(config, func(state tls.ConnectionState) error {
			return verify(state, authorities.current(), "", x509.ExtKeyUsageServerAuth)
		})
	case hasOnlyNames(u):
		verifyServerBy(config, func(state tls.ConnectionState) error {
			if state.ServerName == "" {
				return errors.New("tls: no host name to check the store's certificate against")
			}
			return verify(state, authorities.current(), state.ServerName, x509.ExtKeyUsageServerAuth)
		})
	default:
		// A callback is not told which IP address was dialled. So crypto/tls has to verify, and it
		// cannot change its authorities.
		config.RootCAs = authorities.current()
	}
	return config
}

// hasOnlyNames reports whether the URL has host names throughout. Package limiter then expects a
// name in every certificate, even of nodes that it learns of by their IP address.
func hasOnlyNames(u *url.URL) bool {
	return !slices.ContainsFunc(append(u.Query()["addr"], u.Host), func(address string) bool {
		host := (&url.URL{Host: address}).Hostname()
		_, err := netip.ParseAddr(host)
		return host == "" || err == nil
	})
}

// clientTLS returns a configuration that presents the certificate, if there is one.
func (in *input) clientTLS(cert, key value) *tls.Config {
	config := &tls.Config{}
	if cert.isSet() || key.isSet() {
		pair := in.keyPair(cert, key)
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return pair.current(), nil
		}
	}
	return config
}

// verifyServerBy replaces the verification of crypto/tls, whose authorities are fixed. A failure has the type that
// crypto/tls would give it, by which the Limiter tells it from an outage.
func verifyServerBy(config *tls.Config, check func(tls.ConnectionState) error) {
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := check(state); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		return nil
	}
}

// verify checks the peer's chain and, unless name is empty, that it is valid for that name.
func verify(state tls.ConnectionState, roots *x509.CertPool, name string, usage x509.ExtKeyUsage) error {
	chain := state.PeerCertificates
	if len(chain) == 0 {
		return errors.New("tls: the peer has no certificate")
	}
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: intermediates, DNSName: name, KeyUsages: []x509.ExtKeyUsage{usage},
	})
	return err
}
