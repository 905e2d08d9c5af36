package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

func main() {
	switch err := run(context.Background(), os.Args[1:], os.Stdout); {
	case errors.Is(err, flag.ErrHelp):
		os.Exit(2)
	case err != nil:
		fmt.Fprintln(os.Stderr, "load:", err)
		os.Exit(1)
	}
}

// options are the flags.
type options struct {
	address              string
	access               loadgen.Access
	workload             loadgen.Workload
	clients, depth, rate int
	duration             time.Duration
}

func parseOptions(arguments []string) (o options, err error) {
	flags := flag.NewFlagSet("load", flag.ContinueOnError)
	flags.StringVar(&o.address, "address", "127.0.0.1:6379", "host and port of the server")
	flags.StringVar(&o.access.User, "user", "", "user to log in as; the password is taken from "+passwordVariable)
	useTLS := flags.Bool("tls", false, "connect with TLS")
	authority := flags.String("cacert", "", "with -tls, a PEM file of authorities to trust (default: the system's)")
	form := flags.String("form", "plain", "plain, pthrottle, window, calendar, numbers, signs, tag, three, per-minute, short-lived, check or check-uuid")
	flags.IntVar(&o.workload.Keys, "keys", 2_000_000, "number of keys")
	flags.StringVar((*string)(&o.workload.Distribution), "distribution", "uniform", "of calls over keys: uniform, zipf or hot")
	flags.Float64Var(&o.workload.Refused, "refused", 0, "share of calls that ask for more than their limit, 0 to 1")
	flags.IntVar(&o.workload.Namespace, "namespace", rand.IntN(10_000), "first digits of all key numbers, 0 to 9999")
	flags.Lookup("namespace").DefValue = "random"
	flags.IntVar(&o.clients, "clients", 50, "number of connections")
	flags.IntVar(&o.depth, "depth", 16, "calls in a pipeline of the closed loop")
	flags.IntVar(&o.rate, "rate", 0, "calls per second of an open loop (default: a closed loop)")
	flags.DurationVar(&o.duration, "duration", 5*time.Second, "length of the measurement, at most 30m")
	if err := flags.Parse(arguments); err != nil {
		return o, err
	}
	hasDepth := false
	flags.Visit(func(f *flag.Flag) { hasDepth = hasDepth || f.Name == "depth" })
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case o.clients < 1 || o.depth < 1:
		return o, errors.New("-clients and -depth must be at least 1")
	case o.rate < 0 || o.rate > 100_000_000:
		return o, errors.New("-rate must be between 0 and 100000000")
	case o.rate > 0 && hasDepth:
		return o, errors.New("-depth does not go with -rate: an open loop sends the calls that are due")
	case o.duration <= 0 || o.duration > 30*time.Minute: // long-lived keys gain a token after an hour
		return o, errors.New("-duration must be above 0 and at most 30m")
	case *authority != "" && !*useTLS:
		return o, errors.New("-cacert needs -tls")
	}
	o.access.Password = os.Getenv(passwordVariable)
	if *useTLS {
		if o.access.TLS, err = clientTLS(o.address, *authority); err != nil {
			return o, err
		}
	}
	o.workload.Form, err = loadgen.FormNamed(*form)
	return o, err
}

// passwordVariable is the one that redis-cli reads.
const passwordVariable = "REDISCLI_AUTH"

func clientTLS(address, authority string) (*tls.Config, error) {
	host, _, err := net.SplitHostPort(address)
	config := &tls.Config{ServerName: host}
	if err != nil || authority == "" {
		return config, err
	}
	text, err := os.ReadFile(authority)
	if err != nil {
		return nil, fmt.Errorf("-cacert: %w", err)
	}
	if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("-cacert: %s has no certificate", authority)
	}
	return config, nil
}

func run(ctx context.Context, arguments []string, out io.Writer) error {
	o, err := parseOptions(arguments)
	if err != nil {
		return err
	}
	g, err := loadgen.New(o.address, o.workload)
	if err != nil {
		return err
	}
	g.Access = o.access
	fmt.Fprintln(out, o.workload)
	if _, err := g.Fill(ctx); err != nil {
		return err
	}
	var r loadgen.Result
	if o.rate > 0 {
		r, err = g.Open(ctx, o.clients, float64(o.rate), o.duration)
	} else {
		r, err = g.Closed(ctx, o.clients, o.depth, o.duration)
	}
	if err != nil {
		return err
	}
	if r.Calls == 0 {
		return errors.New("no call became due: raise -rate or -duration")
	}
	millis := func(percentile float64) float64 { return r.Latency(percentile).Seconds() * 1000 }
	_, err = fmt.Fprintf(out, "%d calls, %d refused, %.0f a second\np50 %.3f ms, p99 %.3f ms, p99.9 %.3f ms, longest %.3f ms\n",
		r.Calls, r.Refused, r.Rate(), millis(50), millis(99), millis(99.9), millis(100))
	return err
}
