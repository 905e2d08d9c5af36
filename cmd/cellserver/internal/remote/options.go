package remote

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/internal/storeconn"
	"github.com/cellserver/cellserver/internal/sys/bounded"
)

// TLSOptions are those that At reads.
var TLSOptions = []cli.Option{
	{Name: "cacert", Value: "FILE", Help: "trust the CA certificates in this file"},
	{Name: "cert", Value: "FILE", Help: "present this client certificate"},
	{Name: "key", Value: "FILE", Help: "use this private key for that certificate"},
}

// URLHelp explains the forms of a URL.
const URLHelp = "`redis://[user@]host[:port][/db]`, `rediss://...` or `unix:///path`, with `?master_set=NAME` for Sentinels"

// Options are those that Of reads.
var Options = slices.Concat([]cli.Option{{
	Name: "url", Value: "URL",
	Help: "connect to " + URLHelp + ". The default is `CELLSERVER_URL`, or else `" + defaultURL + "`. `REDISCLI_AUTH` may hold the password",
}}, TLSOptions)

const defaultURL = "redis://127.0.0.1:6379"

// A Server is the running server or cluster that a command connects to.
type Server struct {
	storeconn.Target
	TLSConfig *tls.Config // nil unless an option names a file
}

// Of returns the server that a call's Options name.
func Of(call *cli.Call) (Server, error) {
	return At(call.Value("url", cmp.Or(os.Getenv("CELLSERVER_URL"), defaultURL)), call)
}

// At returns the server at a URL, with a call's TLSOptions.
func At(url string, call *cli.Call) (Server, error) {
	target, err := storeconn.ParseURL(url)
	if err != nil {
		return Server{}, fmt.Errorf("URL: %w", err)
	}
	target.Password = cmp.Or(target.Password, os.Getenv("REDISCLI_AUTH"))
	secure, err := clientTLS(call.Value("cacert", ""), call.Value("cert", ""), call.Value("key", ""))
	if secure != nil && !target.TLS {
		err = errors.New("--cacert, --cert and --key need a rediss:// URL")
	}
	return Server{target, secure}, err
}

// Connect returns a client that follows redirections and failovers.
func (s Server) Connect() (rueidis.Client, error) { return s.Open("", s.TLSConfig) }

// clientTLS reads the files that are named. It returns nil if none is.
func clientTLS(caFile, certFile, keyFile string) (*tls.Config, error) {
	if caFile+certFile+keyFile == "" {
		return nil, nil
	}
	config := &tls.Config{}
	if caFile != "" {
		authorities, err := bounded.ReadPEM(caFile)
		if err != nil {
			return nil, err
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(authorities) {
			return nil, fmt.Errorf("%s has no certificate in PEM format", caFile)
		}
	}
	if certFile+keyFile != "" {
		certificate, err := bounded.LoadKeyPair(cmp.Or(certFile, keyFile), cmp.Or(keyFile, certFile))
		if err != nil {
			return nil, fmt.Errorf("--cert and --key: %w", err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}
