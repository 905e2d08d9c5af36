package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// prepareLimit is how long the preparations of an attack may take.
const prepareLimit = 5 * time.Minute

// measureBystander measures, for each attack and server, how long other clients' calls take meanwhile.
func measureBystander(ctx context.Context, b bench) (string, error) {
	if err := pinProcess(b.clientCores); err != nil {
		return "", err
	}
	r := latencyResults{samples: make(map[string]map[string][]latencies)}
	all := contenders(b.plan, b.binary, b.cellModule)
	for _, c := range all {
		r.servers = append(r.servers, c.name)
		r.samples[c.name] = make(map[string][]latencies)
	}
	for round := range b.rounds {
		for _, a := range b.attacks {
			for i := range all {
				c := all[(round+i)%len(all)]
				fmt.Fprintf(b.progress, "round %d of %d: %s, %s\n", round+1, b.rounds, a.name, c.name)
				measured, err := b.attackOne(ctx, c, a)
				if err != nil {
					return "", fmt.Errorf("%s, %s: %w", a.name, c.name, err)
				}
				r.samples[c.name][a.name] = append(r.samples[c.name][a.name], measured)
			}
		}
	}
	return formatBystander(b, r), nil
}

// attackOne measures one attack on a new server, so that the remains of one attack do not affect the next.
func (b bench) attackOne(ctx context.Context, c contender, a attack) (latencies, error) {
	s, err := startServer(ctx, c, b.serverCores, b.folder)
	if err != nil {
		return latencies{}, err
	}
	defer s.kill()
	if err := s.fill(ctx, b.keys); err != nil {
		return latencies{}, err
	}
	if err := s.callOnFill(b.keys); err != nil {
		return latencies{}, err
	}
	return b.callBeside(ctx, s, a)
}

// pinProcess confines the tool, and the processes that it starts, to the cores.
func pinProcess(cores string) error {
	if output, err := exec.Command("taskset", "-a", "-c", "-p", cores, strconv.Itoa(os.Getpid())).CombinedOutput(); err != nil {
		return fmt.Errorf("taskset: %w: %s", err, output)
	}
	return nil
}

// callBeside measures calls while a server is attacked.
func (b bench) callBeside(ctx context.Context, s *server, a attack) (latencies, error) {
	attacking, stop := context.WithCancel(ctx)
	defer stop()
	attackers, err := startAttack(attacking, a, s)
	if err != nil {
		return latencies{}, err
	}
	if err := setClass("--fifo", 1); err != nil {
		return latencies{}, err
	}
	measured, err := b.callWhile(ctx, s, bystanders, b.rate, func() error { return sleep(ctx, max(a.lasts, b.length())) })
	stop()
	_ = attackers.Wait() // the error says that it was killed
	return measured, errors.Join(err, setClass("--other", 0))
}

// setClass changes the scheduling class of the tool, but not that of processes it has already started. In the class SCHED_FIFO
// a bystander whose reply has arrived never waits for an attacker on the clients' core, nor for anything else that runs there.
func setClass(class string, priority int) error {
	output, err := exec.Command("chrt", "--all-tasks", class, "--pid", strconv.Itoa(priority), strconv.Itoa(os.Getpid())).CombinedOutput()
	if err != nil {
		return fmt.Errorf("chrt: %w: %s", err, output)
	}
	return nil
}

// startAttack starts the attackers in a separate process, and returns when they are ready.
func startAttack(ctx context.Context, a attack, s *server) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	arguments := []string{attackName, a.name, strconv.Itoa(s.port)}
	command := exec.CommandContext(ctx, self, append(arguments, s.request(s.scriptSHA, callKey, dayLimit)...)...)
	output, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	ready := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(output).ReadString('\n') // empty if it fails
		ready <- strings.TrimSpace(line)
	}()
	select {
	case line := <-ready:
		if line == attackReady {
			return command, sleep(ctx, beforeCalls)
		}
	case <-time.After(prepareLimit):
	}
	_ = command.Process.Kill()
	_ = command.Wait()
	return nil, fmt.Errorf("the attack %s could not be prepared", a.name)
}

// bystanders is how many connections make calls alongside the attackers.
const bystanders = 50

// judge returns the attack's bar and whether the median of the rounds meets it; both are empty if there is no bar.
func (a attack) judge(rounds []latencies) (limit, verdict string) {
	percentile, metric, bar := "p99", latencyMetrics[1], a.barP99
	if a.barP999 > 0 {
		percentile, metric, bar = "p99.9", latencyMetrics[2], a.barP999
	}
	switch {
	case bar == 0:
		return "", ""
	case medianOf(rounds, metric) <= micros(bar):
		verdict = "pass"
	default:
		verdict = "FAIL"
	}
	return fmt.Sprintf("%s %d", percentile, bar.Milliseconds()), verdict
}

// formatBystander returns the report as markdown.
func formatBystander(b bench, r latencyResults) string {
	var text strings.Builder
	writeHead(&text, b.setting, "A bystander's latency while others attack")
	fmt.Fprintf(&text, "\n## %d connections with %d calls a second together, %d keys; median [range] of %d rounds, ms\n\n", bystanders, b.rate, b.keys, b.rounds)
	text.WriteString("| attack | server | p50 | p99 | p99.9 | longest | bar | verdict |\n")
	text.WriteString("| --- | --- | ---: | ---: | ---: | ---: | ---: | --- |\n")
	for _, a := range b.attacks {
		for _, server := range r.servers {
			samples := r.samples[server][a.name]
			fmt.Fprintf(&text, "| %s | %s |", a.name, server)
			for _, metric := range latencyMetrics {
				fmt.Fprintf(&text, " %v |", spreadOver(samples, func(l latencies) float64 { return metric(l) / 1000 }))
			}
			limit, verdict := "", ""
			if server == r.servers[0] {
				limit, verdict = a.judge(samples)
			}
			fmt.Fprintf(&text, " %s | %s |\n", limit, verdict)
		}
	}
	var names []string
	for _, a := range b.attacks {
		names = append(names, a.name)
	}
	r.writeBesideReferences(&text, names, b.rounds)
	text.WriteString("\n## The attacks\n\n")
	for _, a := range b.attacks {
		fmt.Fprintf(&text, "- %s: %d clients, %s\n", a.name, a.clients, a.what)
	}
	return text.String()
}
