package rediscli

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cellserver/cellserver/internal/sys/bounded"
)

type tlsOptions struct {
	enabled, insecure                            bool
	caFile, caDir, certFile, keyFile, serverName string
}

func (o *tlsOptions) addFlags(flags *flag.FlagSet) {
	flags.BoolVar(&o.enabled, "tls", false, "")
	flags.BoolVar(&o.insecure, "insecure", false, "")
	flags.StringVar(&o.caFile, "cacert", "", "")
	flags.StringVar(&o.caDir, "cacertdir", "", "")
	flags.StringVar(&o.certFile, "cert", "", "")
	flags.StringVar(&o.keyFile, "key", "", "")
	flags.StringVar(&o.serverName, "sni", "", "")
}

// config reads the files. Like redis-cli, the result verifies who has signed the server's
// certificate but not its name: a check dials loopback, which certificates seldom name.
func (o *tlsOptions) config() (*tls.Config, error) {
	roots, err := o.authorities()
	if err != nil {
		return nil, err
	}
	config := &tls.Config{ServerName: o.serverName, InsecureSkipVerify: true}
	if !o.insecure {
		config.VerifyConnection = func(state tls.ConnectionState) error {
			intermediates := x509.NewCertPool()
			for _, certificate := range state.PeerCertificates[1:] {
				intermediates.AddCert(certificate)
			}
			_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
			return err
		}
	}
	if o.certFile+o.keyFile != "" {
		certificate, err := bounded.LoadKeyPair(o.certFile, o.keyFile)
		if err != nil {
			return nil, fmt.Errorf("--cert and --key: %w", err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}

// authorities returns nil, which means the system's, if the options name none.
func (o *tlsOptions) authorities() (*x509.CertPool, error) {
	if o.caFile+o.caDir == "" {
		return nil, nil
	}
	roots := x509.NewCertPool()
	if o.caFile != "" {
		content, err := bounded.ReadPEM(o.caFile)
		if err != nil {
			return nil, fmt.Errorf("--cacert: %w", err)
		}
		if !roots.AppendCertsFromPEM(content) {
			return nil, fmt.Errorf("--cacert: %s has no certificate in PEM format", o.caFile)
		}
	}
	if o.caDir != "" {
		entries, err := os.ReadDir(o.caDir)
		if err != nil {
			return nil, fmt.Errorf("--cacertdir: %w", err)
		}
		for _, entry := range entries {
			content, _ := bounded.ReadPEM(filepath.Join(o.caDir, entry.Name())) // it may be a folder or a private key
			roots.AppendCertsFromPEM(content)
		}
	}
	return roots, nil
}
