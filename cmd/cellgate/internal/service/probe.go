package service

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/limiter"
)

const (
	probeInterval = 250 * time.Millisecond

	// probesAtOnce keys are tried each time, and others the next, so that they soon reach every
	// master of a cluster.
	probesAtOnce = 16

	storeCommands = "+cl.pthrottle +cl.mthrottle +cl.ptake +cl.pdebit +cl.pprobe +ping"
)

// probe makes a call that the store treats like a request's, but that stores nothing.
func (s *service) probe(n int) error {
	return s.limiter.Allow(context.Background(), limiter.Limit{
		Name: "probe", Key: s.Store.KeyPrefix + "probe:" + strconv.Itoa(n), Verbatim: true, Free: true,
		Algorithm: limiter.Window, Count: 1, Period: time.Second, OnFailure: limiter.FailOpen,
	}).Err
}

// storeMistake probes the store, and returns why it can never count, as with the Redis that envoyproxy/ratelimit
// used, a wrong login, TLS that does not match, or a user that may not run the commands. An outage is no mistake.
func (s *service) storeMistake(n int) error {
	err := s.probe(n)
	switch {
	case !errors.Is(err, limiter.ErrMisconfigured):
		return nil
	case errors.Is(err, limiter.ErrLogin):
		return fmt.Errorf("check the user and password in REDIS_AUTH or in the store's URL: %w", err)
	case errors.Is(err, limiter.ErrUnsupported):
		return fmt.Errorf("the store must be cellserver, not Redis or Valkey: %w", err)
	case gate.LacksPermission(err):
		return fmt.Errorf("the store's user needs ~%s* %s: %w", s.Store.KeyPrefix, storeCommands, err)
	}
	return fmt.Errorf("check the store's URL and TLS settings: %w", err)
}

// probeFailedMasters runs until ctx ends. Only a call that succeeds brings a master back into use,
// and an instance that reports itself unhealthy gets no requests. A store that has only just been
// reached is probed too, since it may be a Redis, or reject the login.
func (s *service) probeFailedMasters(ctx context.Context) {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()
	for n := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		for end := n + probesAtOnce; n < end && s.health.needsProbe(); n++ {
			s.health.setStoreMistake(s.storeMistake(n))
		}
	}
}
