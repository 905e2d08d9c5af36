package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const script = "return redis.call('cl.throttle',KEYS[1],ARGV[1],ARGV[2],ARGV[3],ARGV[4])"

// The limit of every call: one in an hour, beyond the burst.
const (
	count  = 1
	period = 3600
)

// slack is how many seconds a program may spend, on a busy machine, between calls of one step.
const slack = 5

// A library asks CL.THROTTLE in the ways that applications do.
type library interface {
	ping(ctx context.Context) error
	throttle(ctx context.Context, key string, maxBurst int) ([]int64, error)
	pipeline(ctx context.Context, keys []string, maxBurst int) ([][]int64, error)    // one call for each
	transaction(ctx context.Context, keys []string, maxBurst int) ([][]int64, error) // the same
	script(ctx context.Context, key string, maxBurst int) ([]int64, error)
	any(ctx context.Context, words []string) (any, error) // any command
}

func main() {
	take := run
	if len(os.Args) > 2 && os.Args[2] == "cluster" {
		take = throttleCluster
	} else if len(os.Args) > 2 && os.Args[2] == "calls" {
		take = makeCalls
	}
	if err := take(context.Background(), os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func connect(ctx context.Context, name string) (library, error) {
	encryption, err := tlsConfig()
	if err != nil {
		return nil, err
	}
	switch name {
	case "go-redis":
		return newGoRedis(encryption), nil
	case "rueidis":
		return newRueidis(encryption)
	case "redigo":
		return newRedigo(encryption), nil
	}
	return nil, fmt.Errorf("no library %q", name)
}

func run(ctx context.Context, name string) error {
	client, err := connect(ctx, name)
	if err != nil {
		return err
	}
	steps := []struct {
		name string
		take func(context.Context, library) error
	}{
		{"connect", func(ctx context.Context, client library) error { return client.ping(ctx) }},
		{"throttle", throttle}, {"pipeline", pipeline}, {"transaction", transaction}, {"script", scripted},
		{"limits", limits}, {"reconnect", reconnect},
	}
	for _, step := range steps {
		if step.name == "limits" && os.Getenv("CELLSERVER_LIMITS") == "" {
			continue
		}
		if err := step.take(ctx, client); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		fmt.Println("ok", step.name)
	}
	return nil
}

func throttle(ctx context.Context, client library) error {
	for i := range 4 {
		reply, err := client.throttle(ctx, "throttle", 2)
		if err := compare(reply, err, 2, i); err != nil {
			return err
		}
	}
	return nil
}

func pipeline(ctx context.Context, client library) error {
	replies, err := client.pipeline(ctx, slices.Repeat([]string{"pipeline"}, 1000), 999)
	return compareAll(replies, err, 999, 1000)
}

func transaction(ctx context.Context, client library) error {
	replies, err := client.transaction(ctx, slices.Repeat([]string{"transaction"}, 4), 2)
	return compareAll(replies, err, 2, 4)
}

func scripted(ctx context.Context, client library) error {
	for i := range 4 {
		reply, err := client.script(ctx, "script", 2)
		if err := compare(reply, err, 2, i); err != nil {
			return err
		}
	}
	return nil
}

func limits(ctx context.Context, client library) error {
	calls, err := os.ReadFile(os.Getenv("CELLSERVER_LIMITS"))
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(calls)) {
		words := strings.Fields(line)
		last := len(words) - 1
		reply, err := client.any(ctx, words[:last])
		if err != nil {
			return fmt.Errorf("%s: %w", words[0], err)
		}
		if got, err := json.Marshal(reply); err != nil || string(got) != words[last] {
			return fmt.Errorf("reply %s to %s", got, line)
		}
	}
	return nil
}

// reconnect keeps asking, as an application would, until the restarted server answers.
func reconnect(ctx context.Context, client library) error {
	fmt.Println("restart")
	if _, err := bufio.NewReader(os.Stdin).ReadString('\n'); err != nil {
		return err
	}
	reply, err := client.throttle(ctx, "reconnect", 2)
	for attempts := 1; err != nil && attempts < 50; attempts++ {
		time.Sleep(100 * time.Millisecond)
		reply, err = client.throttle(ctx, "reconnect", 2)
	}
	return compare(reply, err, 2, 0)
}

func compareAll(replies [][]int64, err error, maxBurst, calls int) error {
	if err != nil {
		return err
	}
	if len(replies) != calls {
		return fmt.Errorf("%d replies to %d calls", len(replies), calls)
	}
	for i, reply := range replies {
		if err := compare(reply, nil, maxBurst, i); err != nil {
			return err
		}
	}
	return nil
}

// compare checks the reply to a call after a number of earlier ones. The times may have run for a few seconds.
func compare(reply []int64, err error, maxBurst, earlier int) error {
	if err != nil {
		return err
	}
	limit := int64(maxBurst + 1)
	want := []int64{0, limit, limit - 1 - int64(earlier), -1, int64(earlier+1) * period}
	if int64(earlier) >= limit {
		want = []int64{1, limit, 0, period, limit * period}
	}
	equal := len(reply) == len(want)
	for i := 0; equal && i < len(want); i++ {
		equal = reply[i] == want[i] || i >= 3 && want[i] > 0 && reply[i] < want[i] && reply[i] >= want[i]-slack
	}
	if !equal {
		return fmt.Errorf("reply %v to call %d, want %v", reply, earlier, want)
	}
	return nil
}

func address() string { return os.Getenv("CELLSERVER_HOST") + ":" + os.Getenv("CELLSERVER_PORT") }

func user() string { return os.Getenv("CELLSERVER_USER") }

func password() string { return os.Getenv("CELLSERVER_PASSWORD") }

func database() int {
	db, _ := strconv.Atoi(os.Getenv("CELLSERVER_DB"))
	return db
}

// protocol is the version of RESP to use, or 0 for the library's default.
func protocol() int {
	version, _ := strconv.Atoi(os.Getenv("CELLSERVER_RESP"))
	return version
}

// tlsConfig returns nil if TLS is off.
func tlsConfig() (*tls.Config, error) {
	path := os.Getenv("CELLSERVER_CA")
	if path == "" {
		return nil, nil
	}
	authority, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(authority)
	return &tls.Config{RootCAs: pool, ServerName: os.Getenv("CELLSERVER_HOST")}, nil
}
