package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// changesPerSecond is the load under which the lag of replicas is measured.
	changesPerSecond = 100_000
	// probeEvery is how often the lag is measured: seldom, so that the replica has nearly all of its time for the stream.
	probeEvery = 5 * time.Millisecond
	// lagLimit is how long a change may take to arrive before it counts as lost.
	lagLimit = 10 * time.Second
	// lagBar is the longest median lag of a replica.
	lagBar = 2 * time.Millisecond
)

// writeLags measures and reports the lag of the servers in the row replica.
func (b bench) writeLags(ctx context.Context, text *strings.Builder, servers []*server) error {
	head := fmt.Sprintf("\n## Lag of a replica under %d changes a second\n\n", changesPerSecond) +
		"| server | median µs | p99 µs | longest µs | target for the median | verdict |\n| --- | ---: | ---: | ---: | ---: | --- |\n"
	for _, s := range servers {
		if !strings.HasSuffix(s.name, " replica") {
			continue
		}
		var lags []time.Duration
		s.calls.Sleeps = true
		_, err := b.callWhile(ctx, s, 1, changesPerSecond, func() (err error) {
			lags, err = s.probeLag(ctx, 4*b.length())
			return err
		})
		if err := errors.Join(err, s.settle(ctx)); err != nil {
			return err
		}
		at := func(share float64) float64 { return micros(percentile(lags, share)) }
		fmt.Fprintf(text, "%s| %s | %.0f | %.0f | %.0f | %s |\n", head, s.name, at(0.5), at(0.99), at(1), verdict(at(0.5), micros(lagBar)))
		head = ""
	}
	return nil
}

// probeLag returns, sorted, how long after its reply each of many changes was to be seen at the replica.
func (s *server) probeLag(ctx context.Context, length time.Duration) (lags []time.Duration, err error) {
	master, err := dial(ctx, s.port)
	if err != nil {
		return nil, err
	}
	defer master.Close()
	replica, err := dial(ctx, s.replica.port)
	if err != nil {
		return nil, err
	}
	defer replica.Close()
	for end := time.Now().Add(length); len(lags) == 0 || time.Now().Before(end); {
		key := "probe:" + strconv.Itoa(len(lags))
		if _, err := master.do(s.request(s.scriptSHA, key, limit{count: 1, periodSeconds: 3600, quantity: 1})...); err != nil {
			return nil, err
		}
		answered := time.Now()
		for there := ""; there != "1"; {
			if time.Since(answered) > lagLimit {
				return nil, fmt.Errorf("%s: a change has not reached the replica within %v", s.name, lagLimit)
			}
			if there, err = replica.do("EXISTS", key); err != nil {
				return nil, err
			}
		}
		lags = append(lags, time.Since(answered))
		if err := sleep(ctx, probeEvery); err != nil {
			return nil, err
		}
	}
	slices.Sort(lags)
	return lags, nil
}
