package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/internal/redischeck"
)

const checkRedisArguments = "[--sample N|all] redis://HOST[:PORT]"

// serverArgument also matches an address that lacks its scheme. Taken for a file's name, it would
// be printed with its password.
var serverArgument = regexp.MustCompile(`://|^--url\b|^(rediss?|unix):|:.*@|:\d+$`)

// namesServer reports whether an argument of check is meant for a server rather than a file.
func namesServer(arg string) bool {
	_, err := os.Stat(arg)
	return err != nil && serverArgument.MatchString(arg)
}

// checkRedis says whether cellserver can replace a running Redis, and exits with 1 unless it can.
func checkRedis(args []string) error {
	flags := flag.NewFlagSet("check", flag.ContinueOnError)
	sample := flags.String("sample", "100000", "")
	var given remoteFlags
	urls, err := given.parse(flags, checkRedisArguments, args)
	if err != nil {
		return err
	}
	if given.url != "" {
		urls = append(urls, given.url)
	}
	if len(urls) != 1 {
		return errors.New("usage: cellserver check " + checkRedisArguments)
	}
	given.url = urls[0]
	server, err := given.remote()
	if err != nil {
		return err
	}
	keys, err := strconv.ParseInt(*sample, 10, 64)
	if *sample == "all" {
		keys = math.MaxInt64
	} else if err != nil || keys < 1 {
		return errors.New("--sample takes a number of keys from 1, or all")
	}
	server.Password = cmp.Or(server.Password, os.Getenv("REDISCLI_AUTH"))
	report := redischeck.Run(redischeck.Options{Target: server.Target, TLS: server.secure, Timeout: 10 * time.Second, SampleKeys: keys})
	fmt.Print(report)
	if !report.Replaceable() {
		os.Exit(1) // the report has said why
	}
	return nil
}
