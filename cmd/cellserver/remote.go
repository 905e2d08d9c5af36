package main

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/storeconn"
)

const remoteDetails = `--url takes redis://[user@]host[:port], rediss://... or unix:///path; add ?master_set=NAME for Sentinels.
Without it, the URL is CELLSERVER_URL or redis://127.0.0.1:6379. REDISCLI_AUTH may hold the password.
--cacert FILE names the authorities to trust, and --cert FILE and --key FILE a client certificate.`

// A remote is the running server or cluster that a command sends files to.
type remote struct {
	storeconn.Target
	secure *tls.Config
}

func (r remote) connect() (rueidis.Client, error) {
	return r.Open(os.Getenv("REDISCLI_AUTH"), r.secure)
}

// parseRemote reads a command's own flags, those of remoteDetails, and at least one path.
func parseRemote(flags *flag.FlagSet, arguments string, args []string) (r remote, paths []string, err error) {
	usage := "usage: cellserver " + flags.Name() + " " + arguments
	flags.SetOutput(io.Discard)
	url := flags.String("url", cmp.Or(os.Getenv("CELLSERVER_URL"), "redis://127.0.0.1:6379"), "")
	caFile, certFile, keyFile := flags.String("cacert", "", ""), flags.String("cert", "", ""), flags.String("key", "", "")
	for len(args) > 0 { // options may follow a file
		if err := flags.Parse(args); err != nil {
			return r, nil, fmt.Errorf("%w; %s", err, usage)
		}
		if args = flags.Args(); len(args) > 0 {
			paths, args = append(paths, args[0]), args[1:]
		}
	}
	if len(paths) == 0 {
		return r, nil, errors.New(usage)
	}
	if r.Target, err = storeconn.ParseURL(*url); err != nil {
		return r, nil, fmt.Errorf("URL: %w", err)
	}
	if r.secure, err = clientTLS(*caFile, *certFile, *keyFile); r.secure != nil && !r.TLS {
		err = errors.New("--cacert, --cert and --key need a rediss:// URL")
	}
	return r, paths, err
}

// clientTLS reads the files that are named. It returns nil if none is.
func clientTLS(caFile, certFile, keyFile string) (*tls.Config, error) {
	if caFile+certFile+keyFile == "" {
		return nil, nil
	}
	config := &tls.Config{}
	if caFile != "" {
		authorities, err := os.ReadFile(caFile)
		if err != nil {
			return nil, err
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(authorities) {
			return nil, fmt.Errorf("%s has no certificate in PEM format", caFile)
		}
	}
	if certFile+keyFile != "" {
		certificate, err := tls.LoadX509KeyPair(cmp.Or(certFile, keyFile), cmp.Or(keyFile, certFile))
		if err != nil {
			return nil, fmt.Errorf("--cert and --key: %w", err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}
