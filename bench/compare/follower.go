package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

// followLimit is how long a replica may take to get all keys.
const followLimit = 10 * time.Minute

// follow starts a second server of the same kind, which follows this one, and returns when it has all keys.
func (s *server) follow(ctx context.Context, cores, parent string) (*server, error) {
	c := s.contender
	c.replicated = false
	if c.replicaArgv != nil {
		c.argv, c.log = c.replicaArgv, ""
	}
	if c.idleReplica {
		c.argv = slices.Concat([]string{"chrt", "--idle", "0"}, c.argv)
	}
	c.argv = append(slices.Clone(c.argv), "--replicaof", fmt.Sprint("127.0.0.1 ", cmp.Or(s.tlsPort, s.port)))
	replica, err := newServer(c, cores, parent)
	if err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(followLimit); ; {
		info, err := replica.call(ctx, "INFO", "replication")
		if err == nil && infoField(info, "master_link_status") == "up" {
			return replica, nil
		}
		if time.Now().After(deadline) {
			err = fmt.Errorf("%s: the replica has not caught up within %v\n%s", s.name, followLimit, replica.logTail())
		} else {
			err = sleep(ctx, pollInterval)
		}
		if err != nil {
			replica.stop()
			return nil, err
		}
	}
}

// replicaBehind returns how many bytes of the stream the replica has yet to apply, or 0 if there is none.
func (s *server) replicaBehind(ctx context.Context) (int64, error) {
	if s.replica == nil {
		return 0, nil
	}
	sent, err := s.infoNumber(ctx, "replication", "master_repl_offset")
	if err != nil {
		return 0, err
	}
	applied, err := s.replica.infoNumber(ctx, "replication", "slave_repl_offset")
	return max(0, sent-applied), err
}

// waitReplica returns when the replica has applied all changes.
func (s *server) waitReplica(ctx context.Context) error {
	for deadline := time.Now().Add(followLimit); time.Now().Before(deadline); {
		if behind, err := s.replicaBehind(ctx); behind == 0 || err != nil {
			return err
		}
		if err := sleep(ctx, askEvery); err != nil {
			return err
		}
	}
	return fmt.Errorf("%s: the replica has not caught up within %v", s.name, followLimit)
}
