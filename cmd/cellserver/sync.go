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
	"strings"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/plansync"
	"github.com/cellserver/cellserver/internal/storeconn"
)

const (
	syncArguments = "[--url URL] [--dry-run] FILE"
	syncDetails   = `FILE, or - for standard input, has a header that names the columns id, and plan or cycle.
An empty cell removes the lasting assignment. Trials and other customers stay as they are.
--dry-run lists the changes and makes none.
--url takes redis://[user@]host[:port], rediss://... or unix:///path; add ?master_set=NAME for Sentinels.
Without it, the URL is CELLSERVER_URL or redis://127.0.0.1:6379. REDISCLI_AUTH may hold the password.
--cacert FILE names the authorities to trust, and --cert FILE and --key FILE a client certificate.`
)

// syncCustomers makes the assignments on a running server match a CSV file.
func syncCustomers(args []string) error {
	flags := flag.NewFlagSet("sync", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	url := flags.String("url", cmp.Or(os.Getenv("CELLSERVER_URL"), "redis://127.0.0.1:6379"), "")
	dryRun := flags.Bool("dry-run", false, "")
	caFile, certFile, keyFile := flags.String("cacert", "", ""), flags.String("cert", "", ""), flags.String("key", "", "")
	var paths []string
	for len(args) > 0 { // options may follow the file
		if err := flags.Parse(args); err != nil {
			return fmt.Errorf("%w; usage: cellserver sync %s", err, syncArguments)
		}
		if args = flags.Args(); len(args) > 0 {
			paths, args = append(paths, args[0]), args[1:]
		}
	}
	if len(paths) != 1 {
		return errors.New("usage: cellserver sync " + syncArguments)
	}
	secure, err := clientTLS(*caFile, *certFile, *keyFile)
	if err != nil {
		return err
	} else if secure != nil && !strings.HasPrefix(*url, "rediss://") {
		return errors.New("--cacert, --cert and --key need a rediss:// URL")
	}
	var content []byte
	if paths[0] == "-" {
		content, err = io.ReadAll(os.Stdin)
	} else {
		content, err = os.ReadFile(paths[0])
	}
	if err != nil {
		return err
	}
	connect := func() (rueidis.Client, error) { return storeconn.Open(*url, os.Getenv("REDISCLI_AUTH"), secure) }
	return plansync.Sync{Connect: connect, DryRun: *dryRun, Out: os.Stdout, Errors: os.Stderr}.Run(content)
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
