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

// libraryResults holds one sample for each round.
type libraryResults struct {
	compared map[libraryRow][]librarySample
	outages  []outageSample
	memory   []memorySample
}

type libraryRow struct{ load, library string }

// librarySample is one measurement of one load on one library.
type librarySample struct {
	callsSample
	clientCPU, serverCPU time.Duration
	storeCalls           int64
}

// measureLibrary measures package limiter on cellserver beside redis_rate on Redis, and then alone
// while its store is stopped.
func measureLibrary(ctx context.Context, b bench) (string, error) {
	var r libraryResults
	var err error
	if r.compared, err = b.compareLibraries(ctx); err != nil {
		return "", err
	}
	if r.outages, err = measureStopped[outageSample](ctx, b, outageLoad, b.rounds); err != nil {
		return "", err
	}
	// This load takes up to a minute, and other activity on the machine hardly changes its figure.
	if r.memory, err = measureStopped[memorySample](ctx, b, memoryLoad, 1); err != nil {
		return "", err
	}
	return formatLibrary(b, r), nil
}

// libraryStores returns the server of each library, ours first, under the library's name.
func (b bench) libraryStores() []contender {
	all := contenders(plan{shards: b.shards, references: []string{redisLua}}, b.binary, "")
	all[0].name, all[1].name = ourLibrary, redisRate
	return all
}

// compareLibraries measures the loads that both libraries get. Both servers have ended when it
// returns.
func (b bench) compareLibraries(ctx context.Context) (map[libraryRow][]librarySample, error) {
	loads := b.library.compared()
	if len(loads) == 0 {
		return nil, nil
	}
	var servers []*server
	for _, c := range b.libraryStores() {
		fmt.Fprintf(b.progress, "starting and warming up the store of %s\n", c.name)
		s, err := startServer(ctx, c, b.serverCores, b.folder)
		if err != nil {
			return nil, err
		}
		defer s.stop()
		servers = append(servers, s)
		if slices.ContainsFunc(loads, func(l libraryLoad) bool { return !l.hot }) {
			if err := b.fillByLibrary(ctx, s); err != nil {
				return nil, fmt.Errorf("creating the keys of %s: %w", s.name, err)
			}
		}
	}
	samples := make(map[libraryRow][]librarySample)
	for round := range b.rounds {
		for _, l := range loads {
			fmt.Fprintf(b.progress, "round %d of %d: %s\n", round+1, b.rounds, l.name)
			for i := range servers {
				s := servers[(round+i)%len(servers)]
				measured, err := b.measureCalls(ctx, s, b.jobFor(s, l.name, round))
				if err != nil {
					return nil, fmt.Errorf("%s, %s: %w", l.name, s.name, err)
				}
				row := libraryRow{l.name, s.name}
				samples[row] = append(samples[row], measured)
			}
		}
	}
	return samples, nil
}

// fillByLibrary creates all keys. Otherwise the faster library would mostly update keys while the
// slower one still creates them.
func (b bench) fillByLibrary(ctx context.Context, s *server) error {
	if err := runClient(ctx, b.clientCores, b.jobFor(s, fillJob, 0), new(tally), nil); err != nil {
		return err
	}
	size, err := s.call(ctx, "DBSIZE")
	if err != nil {
		return err
	}
	if n, err := strconv.Atoi(size); err != nil || n < b.keys {
		return fmt.Errorf("the store has %s keys, want %d", size, b.keys)
	}
	return nil
}

// measureCalls runs one load, and charges it with what client and server use between the client's
// two events. The server's part ends when it has come to rest.
func (b bench) measureCalls(ctx context.Context, s *server, j job) (librarySample, error) {
	var sample librarySample
	var before usage
	err := runClient(ctx, b.clientCores, j, &sample.callsSample, func(event string, pid int) error {
		now, err := readUsage(ctx, s, pid)
		if err != nil || event == eventBegin {
			before = now
			return err
		}
		var clientErr, serverErr error
		sample.clientCPU, clientErr = now.client.since(before.client)
		sample.serverCPU, serverErr = now.server.since(before.server)
		sample.storeCalls = now.storeCalls - before.storeCalls
		return errors.Join(clientErr, serverErr)
	})
	return sample, err
}

// usage is what a client and its server have used so far.
type usage struct {
	client, server cpuTimes
	storeCalls     int64
}

// readUsage waits until the server is at rest, and then reads the counters.
func readUsage(ctx context.Context, s *server, clientPID int) (u usage, err error) {
	if err := s.settle(ctx); err != nil {
		return u, err
	}
	if u.client, err = readCPUTimes(fmt.Sprintf("/proc/%d", clientPID)); err != nil {
		return u, err
	}
	if u.server, err = s.cpu(); err != nil {
		return u, err
	}
	stats, err := s.call(ctx, "INFO", "commandstats")
	if err != nil {
		return u, err
	}
	u.storeCalls, err = parseStoreCalls(stats)
	return u, err
}

// parseStoreCalls sums the calls of CL commands and of scripts in INFO commandstats. That leaves
// out this tool's own commands, and those that a script runs.
func parseStoreCalls(stats string) (int64, error) {
	var sum int64
	for line := range strings.Lines(stats) {
		if !strings.HasPrefix(line, "cmdstat_cl.") && !strings.HasPrefix(line, "cmdstat_eval") {
			continue
		}
		var calls int64
		_, figures, _ := strings.Cut(line, ":")
		if _, err := fmt.Sscanf(figures, "calls=%d,", &calls); err != nil {
			return 0, fmt.Errorf("INFO commandstats: %q: %w", line, err)
		}
		sum += calls
	}
	return sum, nil
}

// measureStopped measures a load that has its store stopped, if the plan has that load.
func measureStopped[S any](ctx context.Context, b bench, load string, rounds int) ([]S, error) {
	if !b.library.has(load) {
		return nil, nil
	}
	samples := make([]S, rounds)
	for round := range samples {
		fmt.Fprintf(b.progress, "round %d of %d: %s\n", round+1, rounds, load)
		if err := b.runStopped(ctx, load, round, &samples[round]); err != nil {
			return nil, fmt.Errorf("%s: %w", load, err)
		}
	}
	return samples, nil
}

// runStopped runs a load on a new server, which it stops and continues when the client asks.
func (b bench) runStopped(ctx context.Context, load string, round int, sample any) error {
	s, err := startServer(ctx, b.libraryStores()[0], b.serverCores, b.folder)
	if err != nil {
		return err
	}
	defer s.kill() // a stopped process would not act on SIGTERM
	return runClient(ctx, b.clientCores, b.jobFor(s, load, round), sample, func(event string, _ int) error {
		return setStopped(s.process.Process, event == eventStop)
	})
}

func (b bench) jobFor(s *server, load string, round int) job {
	j := job{
		Library:  s.name,
		Load:     load,
		Port:     s.port,
		Keys:     b.keys,
		Distinct: b.library.distinct,
		Rate:     b.rate,
		Duration: b.length(),
	}
	if b.library.cpuProfile != "" && s.name == ourLibrary {
		j.Profile = fmt.Sprintf("%s.%s.%d.pprof", b.library.cpuProfile, load, round+1)
	}
	return j
}
