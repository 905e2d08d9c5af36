package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"sync"
	"time"
)

// tlsFile is where a server finds the certificate, in its folder.
const tlsFile = "tls.pem"

var tlsOptions = []string{"--tls-cert-file", tlsFile, "--tls-key-file", tlsFile, "--tls-ca-cert-file", tlsFile,
	"--tls-auth-clients", "no", "--tls-replication", "yes"}

// clientTLS returns the configuration of a client that trusts the certificate.
func clientTLS() (*tls.Config, error) {
	both, err := certificate()
	config := &tls.Config{ServerName: "127.0.0.1", RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(both)
	return config, err
}

// certificate returns, in PEM, a self-signed certificate for 127.0.0.1 and its key.
var certificate = sync.OnceValues(func() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	template.Subject.CommonName = "compare"
	signed, signErr := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), errors.Join(signErr, keyErr)
})
