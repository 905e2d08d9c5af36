package main

import (
	"context"
	"fmt"
	"io"
)

// measureThroughput measures every load on every server.
func measureThroughput(ctx context.Context, b bench) (string, error) {
	return b.report(ctx, contenders(b.plan, b.binary, b.cellModule), barsFor(b.shards, b.workload, b.references))
}

// report compares servers and returns what is to be said of them.
func (b bench) report(ctx context.Context, all []contender, bars []bar) (string, error) {
	r, err := compare(ctx, b.plan, all, b.folder, b.progress)
	if err != nil {
		return "", err
	}
	return formatReport(b.setting, r, bars), nil
}

// compare starts every contender below folder, fills it, and measures round by round. All servers have ended when it
// returns.
func compare(ctx context.Context, p plan, all []contender, folder string, progress io.Writer) (results, error) {
	servers, err := p.startAll(ctx, all, folder, progress)
	defer stopAll(servers)
	if err != nil {
		return results{}, err
	}
	return p.measureRounds(ctx, servers, progress, func(load, *server) bool { return true })
}

// startAll starts the contenders and gives them their keys. The caller stops the servers that it
// returns, also with an error.
func (p plan) startAll(ctx context.Context, all []contender, folder string, progress io.Writer) (servers []*server, err error) {
	for _, c := range all {
		fmt.Fprintf(progress, "starting and filling %s\n", c.name)
		s, err := p.start(ctx, c, folder)
		if err != nil {
			return servers, err
		}
		servers = append(servers, s)
		if err := (client{p.clientCores}).fill(ctx, s); err != nil {
			return servers, err
		}
	}
	return servers, nil
}

func stopAll(servers []*server) {
	for _, s := range servers {
		s.stop()
	}
}

func namesOf(servers []*server) (names []string) {
	for _, s := range servers {
		names = append(names, s.name)
	}
	return names
}

// measureRounds measures every load on every server that is wanted for it, in each round.
func (p plan) measureRounds(ctx context.Context, servers []*server, progress io.Writer, wanted func(load, *server) bool) (results, error) {
	r := newResults(p.loads, namesOf(servers), p.rounds)
	for round := range p.rounds {
		fmt.Fprintf(progress, "round %d of %d\n", round+1, p.rounds)
		for _, l := range p.loads {
			for i := range servers {
				s := servers[(round+i)%len(servers)]
				if !wanted(l, s) {
					continue
				}
				measured, err := client{p.clientCores}.measure(ctx, s, l, p.length())
				if err != nil {
					return results{}, err
				}
				r.add(l, s.name, measured)
			}
		}
	}
	return r, nil
}

// start starts a contender below folder, and its replica if it is to have one, which runs on the clients' cores.
func (p plan) start(ctx context.Context, c contender, folder string) (*server, error) {
	s, err := startServer(ctx, c, p.serverCores, folder)
	if err == nil && c.replicated {
		if s.replica, err = s.follow(ctx, p.clientCores, folder); err != nil {
			s.stop()
		}
	}
	return s, err
}
