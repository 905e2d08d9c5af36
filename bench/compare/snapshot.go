package main

import (
	"context"
	"fmt"
	"strings"
	"time"
)

const (
	// askEvery is how often a server under load is asked whether it is still saving: seldom, since answering is work too.
	askEvery = 100 * time.Millisecond
	// lookEvery is how often memory use is read.
	lookEvery = 20 * time.Millisecond
	// snapshotBar is the limit on our p99 during a snapshot, as a multiple of the p99 without one.
	snapshotBar = 2.0
)

// Phases that no command starts.
const (
	without   = "nothing"
	firstCopy = "a copy for a replica"
)

// phases are what the server does meanwhile.
var phases = []string{without, "BGSAVE", "BGREWRITEAOF", firstCopy}

// grown is the memory of a server at the beginning of a phase and its largest increase, in bytes.
type grown struct {
	before, growth int64
}

// snapshotResults holds the latencies of each round, and the memory, by server and phase.
type snapshotResults struct {
	latencyResults
	memory map[string]map[string]grown
}

// measureSnapshot measures the latency of calls while the server saves its keys, and while it does not. Memory is watched in a
// separate pass before the rounds, because reading it takes time and would delay calls.
func measureSnapshot(ctx context.Context, b bench) (string, error) {
	r := snapshotResults{latencyResults{samples: make(map[string]map[string][]latencies)}, make(map[string]map[string]grown)}
	var servers []*server
	for _, c := range contenders(b.plan, b.binary, b.cellModule) {
		fmt.Fprintf(b.progress, "starting and filling %s\n", c.name)
		s, err := b.startFilled(ctx, c)
		if err != nil {
			return "", err
		}
		defer s.stop()
		servers, r.servers = append(servers, s), append(r.servers, s.name)
		r.samples[s.name], r.memory[s.name] = make(map[string][]latencies), make(map[string]grown)
		for _, phase := range phases {
			if r.memory[s.name][phase], err = b.watchMemory(ctx, s, phase); err != nil {
				return "", err
			}
		}
	}
	for round := range b.rounds {
		for i := range servers {
			s := servers[(round+i)%len(servers)]
			for _, phase := range phases {
				fmt.Fprintf(b.progress, "round %d of %d: %s, %s\n", round+1, b.rounds, s.name, phase)
				measured, err := b.callDuring(ctx, s, phase)
				if err != nil {
					return "", err
				}
				r.samples[s.name][phase] = append(r.samples[s.name][phase], measured)
			}
			if err := s.settle(ctx); err != nil {
				return "", err
			}
		}
	}
	return formatSnapshot(b, r), nil
}

// startFilled starts a server with all keys and a log that is synced every second.
func (b bench) startFilled(ctx context.Context, c contender) (*server, error) {
	c.argv = append(c.argv[:len(c.argv):len(c.argv)], "--auto-aof-rewrite-percentage", "0")
	c.log, c.idleReplica = everySecond, true
	s, err := startServer(ctx, c, b.serverCores, b.folder)
	if err != nil {
		return nil, err
	}
	if err := b.fillAndLog(ctx, s); err != nil {
		s.stop()
		return nil, fmt.Errorf("%s: %w\n%s", c.name, err, s.logTail())
	}
	return s, nil
}

func (b bench) fillAndLog(ctx context.Context, s *server) error {
	if err := s.fill(ctx, b.keys); err != nil {
		return err
	}
	if err := s.callOnFill(b.keys); err != nil {
		return err
	}
	if err := s.waitKeys(ctx, b.keys); err != nil {
		return err
	}
	if _, err := s.call(ctx, "CONFIG", "SET", "appendonly", "yes"); err != nil {
		return err
	}
	if err := s.waitSaved(ctx, askEvery); err != nil {
		return err
	}
	return s.waitQuiet(ctx)
}

// callDuring makes calls for as long as the phase takes.
func (b bench) callDuring(ctx context.Context, s *server, phase string) (latencies, error) {
	return b.callWhile(ctx, s, 1, b.rate, func() error { return b.pass(ctx, s, phase) })
}

// pass returns when the phase is over. In a phase without a snapshot, the server is asked just as often whether it is saving.
func (b bench) pass(ctx context.Context, s *server, phase string) error {
	switch phase {
	case without:
	case firstCopy:
		replica, err := s.follow(ctx, b.clientCores, b.folder)
		if err == nil {
			replica.stop()
		}
		return err
	default:
		_, err := s.save(ctx, phase, askEvery)
		return err
	}
	for end := time.Now().Add(b.length()); time.Now().Before(end); {
		if _, err := s.saving(ctx); err != nil {
			return err
		}
		if err := sleep(ctx, askEvery); err != nil {
			return err
		}
	}
	return nil
}

// watchMemory measures how the memory of a server grows during a phase, under load.
func (b bench) watchMemory(ctx context.Context, s *server, phase string) (grown, error) {
	before, err := s.resident()
	if err != nil {
		return grown{}, err
	}
	watching, stop := context.WithCancel(ctx)
	defer stop()
	most := make(chan int64, 1)
	go func() {
		top := before
		for sleep(watching, lookEvery) == nil {
			// If it can't be read now, the next attempt may succeed.
			if bytes, err := s.residentWithChildren(); err == nil {
				top = max(top, bytes)
			}
		}
		most <- top
	}()
	if _, err := b.callDuring(ctx, s, phase); err != nil {
		return grown{}, err
	}
	stop()
	return grown{before: before, growth: <-most - before}, nil
}

// formatSnapshot returns the report as markdown.
func formatSnapshot(b bench, r snapshotResults) string {
	var text strings.Builder
	writeHead(&text, b.setting, "Latency while the keys are saved")
	fmt.Fprintf(&text, "\n## Latency of calls, %d a second on %d keys, log synced every second; median of %d rounds\n\n", b.rate, b.keys, b.rounds)
	text.WriteString("| server | meanwhile | p50 µs | p99 µs | p99.9 µs | longest µs | seconds |\n")
	text.WriteString("| --- | --- | ---: | ---: | ---: | ---: | ---: |\n")
	for _, server := range r.servers {
		for _, phase := range phases {
			samples := r.samples[server][phase]
			fmt.Fprintf(&text, "| %s | %s |", server, phase)
			for _, metric := range latencyMetrics {
				fmt.Fprintf(&text, " %.0f |", medianOf(samples, metric))
			}
			fmt.Fprintf(&text, " %.1f |\n", medianOf(samples, func(l latencies) float64 { return l.seconds }))
		}
	}

	fmt.Fprintf(&text, "\n## As a ratio of the same server saving nothing, median [range] of %d rounds\n\n", b.rounds)
	text.WriteString("| server | meanwhile | p50 | p99 | p99.9 | longest | bar on p99 | verdict |\n")
	text.WriteString("| --- | --- | ---: | ---: | ---: | ---: | ---: | --- |\n")
	for _, server := range r.servers {
		for _, phase := range phases[1:] {
			fmt.Fprintf(&text, "| %s | %s |", server, phase)
			writeLatencyRatios(&text, r.samples[server][phase], r.samples[server][without])
			limit, verdict := "", ""
			if server == r.servers[0] {
				limit, verdict = formatRatio(snapshotBar), "FAIL"
				if ratioOf(r.samples[server][phase], r.samples[server][without], latencyMetrics[1]).median <= snapshotBar {
					verdict = "pass"
				}
			}
			fmt.Fprintf(&text, " %s | %s |\n", limit, verdict)
		}
	}
	r.writeBesideReferences(&text, phases, b.rounds)
	writeMemory(&text, r)
	return text.String()
}

func writeMemory(text *strings.Builder, r snapshotResults) {
	text.WriteString("\n## Memory under the same calls, one pass\n\n")
	text.WriteString("| server | meanwhile | resident before, MB | most on top, children included, MB |\n")
	text.WriteString("| --- | --- | ---: | ---: |\n")
	for _, server := range r.servers {
		for _, phase := range phases {
			m := r.memory[server][phase]
			fmt.Fprintf(text, "| %s | %s | %.0f | %.1f |\n", server, phase, float64(m.before)/1e6, float64(m.growth)/1e6)
		}
	}
}
