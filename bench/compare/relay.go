package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	haproxy       = "haproxy"
	haproxyConfig = `global
  nbthread 1
  maxconn %d
listen cellserver
  mode tcp
  timeout connect 5s
  timeout client 1h
  timeout server 1h
  bind %s
  server master %s
`
	idleColumn = "KiB a connection"
	waitColumn = "longest wait, ms"
)

func defineRelay(p *plan, flags *flag.FlagSet) {
	p.depths, p.references, p.idle = []int{1, 16}, []string{haproxy}, 5000
	defineCounts(flags, &p.depths, "depths", "lengths of the pipelines")
	defineNames(flags, &p.references, "references", []string{haproxy})
	defineCount(flags, &p.idle, "idle", "idle connections whose memory is measured")
}

// An endpoint is a port for plain clients, and the process that has it.
type endpoint struct {
	*process
	port int
}

// relay measures standalone-port on a master, through a relay, and in handovers.
func (b *bench) relay(ctx context.Context) error {
	nodes, ports, err := b.startCluster(ctx, contender{kind: cellserver}, b.clientCores, b.serverCores)
	if err != nil {
		return err
	}
	master, relays := nodes[0], []endpoint{ports[1]}
	if slices.Contains(b.references, haproxy) {
		peer, err := b.startHAProxy(ctx, ports[0].port)
		if err != nil {
			return err
		}
		relays = append(relays, peer)
	}
	memory := &table{title: fmt.Sprintf("%d idle connections", b.idle), columns: []string{idleColumn}}
	for _, e := range relays {
		memory.add(e.name, b.idleMemory(e))
	}
	if err := b.compare(ctx, memory, 1); err != nil {
		return err
	}
	var tables []*table
	for _, depth := range b.depths {
		direct := cpuTable(fmt.Sprintf("The master, pipelines of %d", depth))
		direct.add("standalone-port", b.costAt(ports[0], depth), "port")
		direct.add("port", b.costAt(endpoint{master.process, master.port}, depth))
		relayed := cpuTable(fmt.Sprintf("The relay, pipelines of %d", depth))
		for _, e := range relays {
			relayed.add(e.name, b.costAt(e, depth), haproxy)
		}
		tables = append(tables, direct, relayed)
	}
	handovers := &table{title: "Planned handovers", columns: []string{waitColumn}}
	handovers.add("CLUSTER FAILOVER", func(ctx context.Context) (figures, error) {
		slices.Reverse(nodes)
		return handOver(ctx, nodes[0], ports)
	})
	for _, t := range append(tables, handovers) {
		if err := b.compare(ctx, t, b.rounds); err != nil {
			return err
		}
	}
	return nil
}

func awaitLink(ctx context.Context, replica *server) error {
	return replica.await(ctx, startLimit, quietInterval, func() error {
		return replica.requireInfo(ctx, "replication", "up", "master_link_status")
	})
}

func (b *bench) startHAProxy(ctx context.Context, to int) (e endpoint, err error) {
	if err := b.reservePorts(&e.port); err != nil {
		return e, err
	}
	config := fmt.Sprintf(haproxyConfig, b.idle+2*b.clients, testenv.Address(e.port), testenv.Address(to))
	folder, err := b.newFolder(map[string]string{"haproxy.cfg": config})
	if err != nil {
		return e, err
	}
	e.process, err = b.launch(haproxy, pinned(b.serverCores, folder, haproxy, "-db", "-f", "haproxy.cfg"))
	if err != nil {
		return e, err
	}
	return e, e.await(ctx, startLimit, quietInterval, func() error {
		_, err := (&server{process: e.process, port: e.port}).call(ctx, "PING")
		return err
	})
}

// costAt returns the turn of a row that measures the CPU time of an endpoint's process.
func (b *bench) costAt(e endpoint, depth int) func(context.Context) (figures, error) {
	return func(ctx context.Context) (figures, error) {
		form, err := loadgen.FormNamed(longLived)
		if err != nil {
			return nil, err
		}
		form.Words, form.LongLived = slices.Concat(form.Words[:len(form.Words)-1], []string{"0"}), false
		calls, err := loadgen.New(testenv.Address(e.port), loadgen.Workload{Form: form, Keys: b.keys, Distribution: loadgen.Uniform})
		if err != nil {
			return nil, err
		}
		var before time.Duration
		var beforeErr error
		r, err := b.generate(&server{calls: calls}, func() { before, beforeErr = cpuTime(e.process) }, func() (loadgen.Result, error) {
			return calls.Closed(ctx, b.clients, depth, b.length)
		})
		after, afterErr := cpuTime(e.process)
		return cpuFigures(r.Calls, after-before, r.Elapsed), errors.Join(err, beforeErr, afterErr)
	}
}

func (b *bench) idleMemory(e endpoint) func(context.Context) (figures, error) {
	return func(ctx context.Context) (figures, error) {
		before, beforeErr := e.resident()
		for range b.idle {
			c, err := respclient.Dial(ctx, testenv.Address(e.port))
			if err != nil {
				return nil, err
			}
			defer c.Close()
			if reply, err := c.Do("PING"); err != nil || reply.Err() != nil {
				return nil, errors.Join(err, reply.Err())
			}
		}
		after, err := e.resident()
		return figures{idleColumn: (after - before) / 1024 / float64(b.idle)}, errors.Join(beforeErr, err)
	}
}

// handOver promotes a replica while a client calls on each port.
func handOver(ctx context.Context, replica *server, ports []endpoint) (figures, error) {
	if err := awaitLink(ctx, replica); err != nil {
		return nil, err
	}
	calling, stop := context.WithCancel(ctx)
	waits, failures := make([]time.Duration, len(ports)), make([]error, len(ports))
	var callers sync.WaitGroup
	for i, e := range ports {
		callers.Go(func() { waits[i], failures[i] = longestWait(calling, e.port) })
	}
	_ = sleep(ctx, quietInterval) // an interrupt ends the next step too
	_, err := replica.call(ctx, "CLUSTER", "FAILOVER")
	if err == nil {
		err = replica.await(ctx, startLimit, quietInterval, func() error { return replica.requireInfo(ctx, "replication", "master", "role") })
	}
	_ = sleep(ctx, quietInterval)
	stop()
	callers.Wait()
	return figures{waitColumn: micros(slices.Max(waits)) / 1000}, errors.Join(append(failures, err)...)
}

// longestWait calls until it has a reply after ctx has ended, and returns the longest time between two replies.
func longestWait(ctx context.Context, port int) (longest time.Duration, err error) {
	for last := time.Now(); ; {
		c, err := respclient.Dial(context.WithoutCancel(ctx), testenv.Address(port))
		if err != nil {
			return 0, err
		}
		defer c.Close()
		for {
			reply, err := c.Do("CL.THROTTLE", "key", "100", "1000", "1")
			if err != nil {
				break
			}
			longest, last = max(longest, time.Since(last)), time.Now()
			if reply.Err() != nil || ctx.Err() != nil {
				return longest, reply.Err()
			}
		}
	}
}
