package check

import (
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/redischeck"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
)

// serverArgument also matches an address that lacks its scheme. Taken for a file's name, it would
// be printed with its password.
var serverArgument = regexp.MustCompile(`://|^(rediss?|unix):|:.*@|:\d+$`)

// namesServer reports whether an argument of check is meant for a server rather than a file.
func namesServer(arg string) bool {
	_, err := os.Stat(arg)
	return err != nil && serverArgument.MatchString(arg)
}

// checkRedis says whether cellserver can replace a running Redis, and exits with 1 unless it can.
func checkRedis(call *cli.Call) error {
	urls, sample := call.Args, call.Value("sample", "100000")
	if url := call.Value("url", ""); url != "" {
		urls = append(urls, url)
	}
	if len(urls) != 1 {
		return errors.New("usage: cellserver check [--sample N|all] redis://HOST[:PORT]")
	}
	server, err := remote.At(urls[0], call)
	if err != nil {
		return err
	}
	keys, err := strconv.ParseInt(sample, 10, 64)
	if sample == "all" {
		keys = math.MaxInt64
	} else if err != nil || keys < 1 {
		return errors.New("--sample takes a number of keys from 1, or all")
	}
	report := redischeck.Run(redischeck.Options{Target: server.Target, TLS: server.TLSConfig, Timeout: 10 * time.Second, SampleKeys: keys})
	fmt.Fprint(call.Out, report)
	if !report.Replaceable() {
		return cli.ErrReported
	}
	return nil
}
