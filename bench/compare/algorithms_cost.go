package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// A cost is what a number of calls took, per call.
type cost struct {
	cpuMicros, replicaMicros float64
	aofBytes, replicaBytes   float64
}

// spent is what a server has used so far. All but cpu is zero unless it has a replica.
type spent struct {
	cpu, replicaCPU        cpuTimes
	aofBytes, replicaBytes int64
	replicas, syncs        int64
}

func (s *server) spent(ctx context.Context) (u spent, err error) {
	if s.replica != nil {
		info, err := s.call(ctx, "INFO")
		if err != nil {
			return u, err
		}
		for field, n := range map[string]*int64{"aof_current_size": &u.aofBytes,
			"master_repl_offset": &u.replicaBytes, "connected_slaves": &u.replicas, "sync_full": &u.syncs} {
			if *n, err = strconv.ParseInt(infoField(info, field), 10, 64); err != nil {
				return u, fmt.Errorf("%s of INFO: %w", field, err)
			}
		}
		if u.replicaCPU, err = s.replica.cpu(); err != nil {
			return u, err
		}
	}
	u.cpu, err = s.cpu()
	return u, err
}

// since returns the cost of the calls that were made since earlier.
func (u spent) since(earlier spent, calls int) (cost, error) {
	if u.replicas != earlier.replicas || u.syncs != earlier.syncs {
		return cost{}, errors.New("the replica lost its link")
	}
	cpu, err := u.cpu.since(earlier.cpu)
	replicaCPU, replicaErr := u.replicaCPU.since(earlier.replicaCPU)
	perCall := func(d time.Duration) float64 { return micros(d) / float64(calls) }
	return cost{
		cpuMicros:     perCall(cpu),
		replicaMicros: perCall(replicaCPU),
		aofBytes:      float64(u.aofBytes-earlier.aofBytes) / float64(calls),
		replicaBytes:  float64(u.replicaBytes-earlier.replicaBytes) / float64(calls),
	}, errors.Join(err, replicaErr)
}
