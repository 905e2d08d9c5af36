package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/sys/bounded"
)

// This file turns the tls- directives into the configuration that serves connections to tls-port, and the one for
// connections to other servers.

// TLSOptions returns the tls- directives of a configuration, with absolute file names.
func TLSOptions(c *config.Config) config.TLSOptions {
	options := c.TLS
	for _, name := range []*string{&options.CertFile, &options.KeyFile, &options.CACertFile, &options.CACertDir, &options.ClientCertFile, &options.ClientKeyFile} {
		*name = c.Path(*name)
	}
	return options
}

// openSSLCiphers are the TLS 1.2 cipher suites that can be chosen, by the names that redis.conf uses. Go does not let a program
// choose those of TLS 1.3, all of which are good.
var openSSLCiphers = map[string]uint16{
	"ECDHE-ECDSA-AES128-GCM-SHA256": tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
	"ECDHE-RSA-AES128-GCM-SHA256":   tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	"ECDHE-ECDSA-AES256-GCM-SHA384": tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
	"ECDHE-RSA-AES256-GCM-SHA384":   tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	"ECDHE-ECDSA-CHACHA20-POLY1305": tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
	"ECDHE-RSA-CHACHA20-POLY1305":   tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// LoadTLS reads the files and returns the configuration for new connections.
func LoadTLS(o *config.TLSOptions) (*tls.Config, error) {
	if o.CertFile == "" {
		return nil, errors.New("no tls-cert-file configured")
	}
	if o.KeyFile == "" {
		return nil, errors.New("no tls-key-file configured")
	}
	certificate, err := bounded.LoadKeyPair(o.CertFile, o.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("tls-cert-file or tls-key-file: %w", err)
	}
	return tlsWith(certificate, o)
}

// hasClientCertificate says whether outgoing connections have a certificate of their own. As in Redis that takes both
// directives, so that CONFIG SET can give them one at a time.
func hasClientCertificate(o *config.TLSOptions) bool {
	return o.ClientCertFile != "" && o.ClientKeyFile != ""
}

// loadClientCertificate reads tls-client-cert-file and its key.
func loadClientCertificate(o *config.TLSOptions) (tls.Certificate, error) {
	certificate, err := bounded.LoadKeyPair(o.ClientCertFile, o.ClientKeyFile)
	if err == nil {
		return certificate, nil
	}
	if key, _ := bounded.ReadPEM(o.ClientKeyFile); strings.Contains(string(key), "ENCRYPTED") { // in both of PEM's forms
		err = errors.New("cellserver does not read encrypted keys; openssl pkey removes the password")
	}
	return certificate, fmt.Errorf("tls-client-cert-file or tls-client-key-file: %w", err)
}

// Remember reads the certificates for outgoing connections now, so that they are the last good ones if
// the next connection comes in the middle of a renewal.
func Remember(c *config.Config) { _, _ = outgoingTLS(TLSOptions(c)) } // a connection reports a fault

// CheckClientCertificate returns an error if outgoing connections need the client certificate and it cannot be read. Where
// none needs it, or only one of the two directives is set, it logs a warning.
func CheckClientCertificate(c *config.Config, log *logging.Logger) error {
	options := TLSOptions(c)
	if !hasClientCertificate(&options) {
		if options.ClientCertFile+options.ClientKeyFile != "" {
			log.Warning("tls-client-cert-file and tls-client-key-file take effect only together: outgoing connections use tls-cert-file")
		}
		return nil
	}
	_, err := loadClientCertificate(&options)
	if err != nil && !c.TLSReplication && !c.TLSCluster {
		log.Warning("tls-replication and tls-cluster cannot be turned on: %v", err)
		return nil
	}
	return err
}

// tlsWith returns the configuration that presents a certificate, by the other directives.
func tlsWith(certificate tls.Certificate, o *config.TLSOptions) (*tls.Config, error) {
	config := &tls.Config{
		Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12, SessionTicketsDisabled: o.SessionCaching == "no",
	}
	if err := tlsProtocols(o, config); err != nil {
		return nil, err
	}
	for name := range strings.SplitSeq(o.Ciphers, ":") {
		if name == "" {
			continue
		}
		suite, known := openSSLCiphers[name]
		if !known {
			return nil, fmt.Errorf("tls-ciphers: %s is not supported", name)
		}
		config.CipherSuites = append(config.CipherSuites, suite)
	}
	return config, tlsClientAuth(o, config)
}

func tlsProtocols(o *config.TLSOptions, config *tls.Config) error {
	oldest, newest := uint16(tls.VersionTLS13), uint16(tls.VersionTLS12)
	for name := range strings.FieldsSeq(o.Protocols) {
		switch strings.ToLower(name) {
		case "tlsv1.2":
			oldest = tls.VersionTLS12
		case "tlsv1.3":
			newest = tls.VersionTLS13
		default:
			return fmt.Errorf("tls-protocols: %s is not TLSv1.2 or TLSv1.3", name)
		}
	}
	if oldest <= newest {
		config.MinVersion, config.MaxVersion = oldest, newest
	}
	return nil
}

// tlsClientAuth sets which certificates clients must or may present.
func tlsClientAuth(o *config.TLSOptions, config *tls.Config) error {
	if o.AuthClients == "no" {
		return nil
	}
	files := []string{}
	if o.CACertFile != "" {
		files = append(files, o.CACertFile)
	}
	if o.CACertDir != "" {
		inDir, err := filepath.Glob(filepath.Join(o.CACertDir, "*"))
		if err != nil {
			return fmt.Errorf("tls-ca-cert-dir: %w", err)
		}
		// Only files count, also behind links. A Kubernetes volume has folders too, and while it is
		// updated, links that lead nowhere.
		inDir = slices.DeleteFunc(inDir, func(path string) bool {
			info, err := os.Stat(path)
			return errors.Is(err, os.ErrNotExist) || err == nil && !info.Mode().IsRegular()
		})
		if files = append(files, inDir...); len(files) == 0 {
			return fmt.Errorf("tls-ca-cert-dir: no files in %s", o.CACertDir)
		}
	}
	if len(files) == 0 {
		return errors.New("either tls-ca-cert-file or tls-ca-cert-dir must be specified when tls-auth-clients is enabled")
	}
	config.ClientCAs = x509.NewCertPool()
	for _, file := range files {
		pem, err := bounded.ReadPEM(file)
		if bounded.IsTooLarge(err) && file != o.CACertFile {
			continue // the folder may have other files than certificates
		}
		if err != nil {
			return fmt.Errorf("tls-ca-cert-file or tls-ca-cert-dir: %w", err)
		}
		if !config.ClientCAs.AppendCertsFromPEM(pem) && file == o.CACertFile {
			return fmt.Errorf("tls-ca-cert-file: no certificate in %s", file)
		}
	}
	config.ClientAuth = tls.RequireAndVerifyClientCert
	if o.AuthClients == "optional" {
		config.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return nil
}

// loadOutgoingTLS is LoadTLS with the client certificate, if there is one, instead of the server's.
func loadOutgoingTLS(o *config.TLSOptions) (*tls.Config, error) {
	if !hasClientCertificate(o) {
		return LoadTLS(o)
	}
	certificate, err := loadClientCertificate(o)
	if err != nil {
		return nil, err
	}
	return tlsWith(certificate, o)
}

// masterTLS returns the configuration for a connection to another server. As in Redis, it trusts whatever the configured
// authorities have signed, for any name. It reads the files each time, so a renewed certificate needs no reload.
func masterTLS(o config.TLSOptions) (*tls.Config, error) {
	o.AuthClients = "yes" // so that the authorities are read
	own, err := loadOutgoingTLS(&o)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		Certificates: own.Certificates, MinVersion: own.MinVersion, MaxVersion: own.MaxVersion, CipherSuites: own.CipherSuites,
		InsecureSkipVerify: true, // because that compares names; VerifyConnection does the rest
		VerifyConnection: func(state tls.ConnectionState) error {
			return verify(state.PeerCertificates, own.ClientCAs, x509.ExtKeyUsageServerAuth)
		},
	}, nil
}
