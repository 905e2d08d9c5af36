package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/respclient"
)

const (
	// alone is a second cellserver, which has no replica.
	alone = "cellserver alone"
	// changesPerSecond is the load under which the lag of replicas is measured.
	changesPerSecond = 100_000
	// changesAtOnce are sent together, so that the client, which shares its core with the replicas, has time to spare.
	changesAtOnce = 100
	// probeEvery is how often the lag is measured: seldom, so that the replica has nearly all of its time for the stream.
	probeEvery = 5 * time.Millisecond
	// lagLimit is how long a change may take to arrive before it counts as lost.
	lagLimit = 10 * time.Second
	// lagBar is the longest median lag of a replica.
	lagBar = 2 * time.Millisecond
)

// replicaBars are bars on the CPU time of a master's calls.
var replicaBars = []bar{
	{alone, load{depth: 16, clients: 50}, 1.35},
	{alone, load{depth: 128, clients: 50}, 1.35},
}

// errNotSent says that calls have no effect on replicas, as those of redis-cell before 0.3.0.
var errNotSent = errors.New("does not send its calls")

// measureReplica measures what a replica costs its master, and how far it is behind.
func measureReplica(ctx context.Context, b bench) (string, error) {
	all := replicaContenders(b)
	report, err := b.report(ctx, all, replicaBars)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	text.WriteString(report)
	fmt.Fprintf(&text, "\n## Lag of a replica under %d changes a second, %v seconds\n\n", changesPerSecond, b.seconds*float64(b.rounds))
	text.WriteString("| server | median µs | p99 µs | longest µs | bar on the median | verdict |\n| --- | ---: | ---: | ---: | ---: | --- |\n")
	for _, c := range all {
		if !c.replicated {
			continue
		}
		fmt.Fprintf(b.progress, "measuring the lag of %s\n", c.name)
		lags, err := b.measureLag(ctx, c)
		if errors.Is(err, errNotSent) {
			fmt.Fprintf(&text, "| %s | %v | | | | |\n", c.name, err)
			continue
		}
		if err != nil {
			return "", err
		}
		bar, verdict := "", ""
		if c.name == cellserver {
			bar, verdict = fmt.Sprint(lagBar.Microseconds()), "FAIL"
			if percentile(lags, 0.5) <= lagBar {
				verdict = "pass"
			}
		}
		fmt.Fprintf(&text, "| %s | %.0f | %.0f | %.0f | %s | %s |\n", c.name,
			micros(percentile(lags, 0.5)), micros(percentile(lags, 0.99)), micros(percentile(lags, 1)), bar, verdict)
	}
	return text.String(), nil
}

// replicaContenders returns cellserver with and without a replica, and the same of each reference.
func replicaContenders(b bench) (all []contender) {
	for _, c := range contenders(b.plan, b.binary, b.cellModule) {
		single := c
		single.name += " alone"
		c.replicated = true
		all = append(all, c, single)
	}
	return all
}

// measureLag returns, sorted, how long after its reply each of many changes was to be seen at the replica.
func (b bench) measureLag(ctx context.Context, c contender) (lags []time.Duration, err error) {
	s, err := b.start(ctx, c, b.folder)
	if err != nil {
		return nil, err
	}
	defer s.stop()
	ctx, cancel := context.WithCancel(ctx)
	changes := make(chan error, 1)
	go func() { changes <- b.change(ctx, s) }()
	defer func() {
		cancel()
		if changeErr := <-changes; err == nil {
			err = changeErr
		}
	}()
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
	end := time.Now().Add(time.Duration(b.seconds * float64(b.rounds) * float64(time.Second)))
	for i := 0; time.Now().Before(end); i++ {
		key := "probe:" + strconv.Itoa(i)
		if _, err := master.do(s.request(s.scriptSHA, key, lastingLimit)...); err != nil {
			return nil, err
		}
		answered := time.Now()
		for there := ""; there != "1"; {
			if there, err = replica.do("EXISTS", key); err != nil {
				return nil, err
			}
			if time.Since(answered) > lagLimit {
				return nil, errNotSent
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

// change makes changes at a steady rate until the context ends.
func (b bench) change(ctx context.Context, s *server) error {
	c, err := dial(ctx, s.port)
	if err != nil {
		return err
	}
	defer c.Close()
	var out []byte
	began := time.Now()
	for sent := 0; ctx.Err() == nil; sent += changesAtOnce {
		out = out[:0]
		for i := range changesAtOnce {
			out = respclient.Append(out, s.request(s.scriptSHA, keyName((sent+i)%b.keys), lastingLimit)...)
		}
		if _, err := c.Write(out); err != nil {
			return err
		}
		for range changesAtOnce {
			if _, err := replyText(respclient.Read(c.In)); err != nil {
				return err
			}
		}
		time.Sleep(time.Until(began.Add(time.Duration(sent+changesAtOnce) * time.Second / changesPerSecond)))
	}
	return nil
}
