package service

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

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
func (s *service) probe(l *limiter.Limiter, n int) error {
	return l.Allow(context.Background(), limiter.Limit{
		Name: "probe", Key: s.Store.KeyPrefix + "probe:" + strconv.Itoa(n), Verbatim: true, Free: true,
		Algorithm: limiter.Window, Count: 1, Period: time.Second, OnFailure: limiter.FailOpen,
	}).Err
}

// checkStore rejects a store that can never count, such as the Redis that envoyproxy/ratelimit
// used, a wrong login, or a user that may not run the commands. One that is down is no error.
func (s *service) checkStore(l *limiter.Limiter) error {
	err := s.probe(l, 0)
	if rejection := l.LoginError(); rejection != nil {
		return fmt.Errorf("check the user and password in REDIS_AUTH or in the store's URL: %w", rejection)
	}
	switch {
	case errors.Is(err, limiter.ErrUnsupported):
		return fmt.Errorf("the store must be cellserver, not Redis or Valkey: %w", err)
	case err != nil && strings.Contains(err.Error(), "no permissions to run"):
		return fmt.Errorf("the store's user needs ~%s* %s: %w", s.Store.KeyPrefix, storeCommands, err)
	}
	return nil
}

// probeFailedMasters runs until ctx ends. Only a call that succeeds brings a master back into use,
// and an instance that reports itself unhealthy gets no requests. A store that has only just been
// reached is probed too, since it may be a Redis, or reject the login.
func (s *service) probeFailedMasters(ctx context.Context, l *limiter.Limiter) {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()
	for n := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		for end := n + probesAtOnce; n < end && s.health.needsProbe(); n++ {
			s.probe(l, n)
		}
		s.health.setHasBadLogin(l.LoginError() != nil)
	}
}
