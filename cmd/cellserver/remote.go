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
` + tlsDetails

const tlsDetails = `--cacert FILE names the authorities to trust, and --cert FILE and --key FILE a client certificate.`

// A remote is the running server or cluster that a command connects to.
type remote struct {
	storeconn.Target
	secure *tls.Config
}

func (r remote) connect() (rueidis.Client, error) {
	return r.Open(os.Getenv("REDISCLI_AUTH"), r.secure)
}

// parseRemote reads a command's own flags, those of remoteDetails, and at least one path.
func parseRemote(flags *flag.FlagSet, arguments string, args []string) (r remote, paths []string, err error) {
	given := remoteFlags{url: cmp.Or(os.Getenv("CELLSERVER_URL"), "redis://127.0.0.1:6379")}
	if paths, err = given.parse(flags, arguments, args); err != nil {
		return r, nil, err
	} else if len(paths) == 0 {
		return r, nil, fmt.Errorf("usage: cellserver %s %s", flags.Name(), arguments)
	}
	r, err = given.remote()
	return r, paths, err
}

// remoteFlags are the options of remoteDetails.
type remoteFlags struct{ url, caFile, certFile, keyFile string }

// parse reads these options and a command's own, and returns the other arguments.
func (f *remoteFlags) parse(flags *flag.FlagSet, arguments string, args []string) (rest []string, err error) {
	flags.SetOutput(io.Discard)
	flags.StringVar(&f.url, "url", f.url, "")
	flags.StringVar(&f.caFile, "cacert", "", "")
	flags.StringVar(&f.certFile, "cert", "", "")
	flags.StringVar(&f.keyFile, "key", "", "")
	for len(args) > 0 { // options may follow a file
		if err := flags.Parse(args); err != nil {
			return nil, fmt.Errorf("%w; usage: cellserver %s %s", err, flags.Name(), arguments)
		}
		if args = flags.Args(); len(args) > 0 {
			rest, args = append(rest, args[0]), args[1:]
		}
	}
	return rest, nil
}

func (f *remoteFlags) remote() (r remote, err error) {
	if r.Target, err = storeconn.ParseURL(f.url); err != nil {
		return r, fmt.Errorf("URL: %w", err)
	}
	if r.secure, err = clientTLS(f.caFile, f.certFile, f.keyFile); r.secure != nil && !r.TLS {
		err = errors.New("--cacert, --cert and --key need a rediss:// URL")
	}
	return r, err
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
