package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"
)

// gateResults holds the samples of mode cellgate, one for each round.
type gateResults struct {
	compared map[gateRow][]gateSample
	stopped  map[string][]gateSample // by load
}

type gateRow struct {
	load  string
	setup gateSetup
}

// gateSample is one measurement of one load on one service.
type gateSample struct {
	gateCalls
	serviceCPU, storeCPU time.Duration
	clientCPU            time.Duration // shows whether the callers were the bottleneck
	notByStore           float64       // share of the decisions
	peakBytes            int64         // resident, of the service
}

// measureGate measures cellgate on cellserver beside envoyproxy/ratelimit on Redis, then with many
// rules, and then while its store is stopped.
func measureGate(ctx context.Context, b bench) (report string, err error) {
	if b.gate.binary, err = commandBinary(ctx, ourGate, b.gate.binary, b.folder); err != nil {
		return "", err
	}
	if b.gate.reference != "" {
		if b.gate.reference, err = filepath.Abs(b.gate.reference); err != nil {
			return "", err
		}
	}
	r := gateResults{map[gateRow][]gateSample{}, map[string][]gateSample{}}
	for _, l := range gateLoads {
		if b.gate.has(l.name) {
			if err := b.compareGates(ctx, l, r.compared); err != nil {
				return "", fmt.Errorf("%s: %w", l.name, err)
			}
		}
	}
	for _, load := range []string{outageLoad, floodLoad} {
		rounds := b.rounds
		if load == floodLoad { // it takes about a minute, and has a million calls
			rounds = 1
		}
		for round := 0; round < rounds && b.gate.has(load); round++ {
			fmt.Fprintf(b.progress, "round %d of %d: %s\n", round+1, rounds, load)
			sample, err := b.measureStoppedGate(ctx, load)
			if err != nil {
				return "", fmt.Errorf("%s: %w", load, err)
			}
			r.stopped[load] = append(r.stopped[load], sample)
		}
	}
	return formatGate(b, r), nil
}

// compareGates measures a load on each of its setups in turn, in every round.
func (b bench) compareGates(ctx context.Context, l gateLoad, samples map[gateRow][]gateSample) error {
	var gates []*gate
	for _, setup := range b.gate.setups(l) {
		fmt.Fprintf(b.progress, "starting and warming up %v\n", setup)
		g, err := b.startGate(ctx, l, setup)
		if err != nil {
			return err
		}
		defer g.stop()
		gates = append(gates, g)
		fill := b.gateJob(g, l.name)
		fill.Duration = 0
		if err := runClient(ctx, b.clientCores, fill, new(gateCalls), nil); err != nil {
			return fmt.Errorf("creating the keys of %v: %w", setup, err)
		}
	}
	for round := range b.rounds {
		fmt.Fprintf(b.progress, "round %d of %d: %s\n", round+1, b.rounds, l.name)
		for i := range gates {
			g, profile := gates[(round+i)%len(gates)], ""
			if b.gate.cpuProfile != "" && g == gates[0] {
				profile = fmt.Sprintf("%s.%s.%d.pprof", b.gate.cpuProfile, l.name, round+1)
			}
			sample, err := b.measureGateCalls(ctx, g, b.gateJob(g, l.name), profile)
			if err != nil {
				return fmt.Errorf("%v: %w", g.gateSetup, err)
			}
			row := gateRow{l.name, g.gateSetup}
			samples[row] = append(samples[row], sample)
		}
	}
	return nil
}

// measureGateCalls runs one load, and charges it with what service and store use between the
// client's two events. Reading the metrics is not charged.
func (b bench) measureGateCalls(ctx context.Context, g *gate, j job, profile string) (sample gateSample, err error) {
	var cpuBefore gateCPU
	var before gateDecisions
	profiled := make(chan error, 1)
	begin := func(clientPID int) (err error) {
		if before, err = g.decisions(ctx); err != nil {
			return err
		}
		if profile == "" {
			profiled <- nil
		} else {
			go func() { profiled <- g.writeProfile(ctx, profile, j.Duration) }()
		}
		cpuBefore, err = g.cpuAtRest(ctx, clientPID)
		return err
	}
	end := func(clientPID int) error {
		cpu, err := g.cpuAtRest(ctx, clientPID)
		if err != nil {
			return err
		}
		var serviceErr, storeErr, clientErr error
		sample.serviceCPU, serviceErr = cpu.service.since(cpuBefore.service)
		sample.storeCPU, storeErr = cpu.store.since(cpuBefore.store)
		sample.clientCPU, clientErr = cpu.client.since(cpuBefore.client)
		after, err := g.decisions(ctx)
		sample.notByStore = after.notByStoreSince(before)
		return errors.Join(serviceErr, storeErr, clientErr, err, <-profiled)
	}
	err = runClient(ctx, b.clientCores, j, &sample.gateCalls, func(event string, pid int) error {
		if event == eventBegin {
			return begin(pid)
		}
		return end(pid)
	})
	return sample, err
}

type gateCPU struct{ service, store, client cpuTimes }

// cpuAtRest waits until the store has come to rest, and then reads the CPU times.
func (g *gate) cpuAtRest(ctx context.Context, clientPID int) (gateCPU, error) {
	if err := g.store.settle(ctx); err != nil {
		return gateCPU{}, err
	}
	service, serviceErr := g.process.cpu()
	store, storeErr := g.store.cpu()
	client, clientErr := readCPUTimes(fmt.Sprintf("/proc/%d", clientPID))
	return gateCPU{service, store, client}, errors.Join(serviceErr, storeErr, clientErr)
}

// measureStoppedGate runs a load on a new cellgate, whose store it stops when the client asks.
func (b bench) measureStoppedGate(ctx context.Context, load string) (sample gateSample, err error) {
	g, err := b.startGate(ctx, gateLoad{}, gateSetup{service: ourGate})
	if err != nil {
		return sample, err
	}
	defer g.stop()
	var before gateDecisions
	err = runClient(ctx, b.clientCores, b.gateJob(g, load), &sample.gateCalls, func(string, int) (err error) {
		before, err = g.decisions(ctx)
		return errors.Join(err, setStopped(g.store.process.Process, true))
	})
	if err != nil {
		return sample, err
	}
	if sample.peakBytes, err = memoryField(fmt.Sprintf("/proc/%d/status", g.process.process.Process.Pid), "VmHWM"); err != nil {
		return sample, err
	}
	after, err := g.decisions(ctx)
	sample.notByStore = after.notByStoreSince(before)
	return sample, err
}

func (b bench) gateJob(g *gate, load string) job {
	return job{
		Library:  grpcClient,
		Load:     load,
		Port:     g.process.port,
		Keys:     b.keys,
		Routes:   g.routes,
		Distinct: b.gate.distinct,
		Rate:     b.rate,
		Duration: b.length(),
	}
}
