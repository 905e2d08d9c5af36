package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	startLimit  = 2 * time.Minute  // until a process answers, which includes loading its keys
	followLimit = 10 * time.Minute // until a replica has caught up
	// startInterval is how often a starting process is asked. It is short, since mode startup times the start.
	startInterval = 5 * time.Millisecond

	// A server is quiet when it uses less than quietShare of a core for quietInterval. Redis's timers, which
	// tick ten times a second, use a fifth of that.
	quietInterval = 100 * time.Millisecond
	quietShare    = 0.02
	quietLimit    = 15 * time.Second
	// sweepShare is added for each key, since an idle server keeps looking for those that have expired.
	sweepShare = 0.01 / 1e6

	// aofLag is how long after the replies an AOF may still have work left: it is synced once a second.
	aofLag = 1300 * time.Millisecond
)

// A server is a running contender.
type server struct {
	*process
	contender
	folder        string // its own: the files that it keeps, and its log
	port, tlsPort int
	follower      *server            // its replica, or nil
	calls         *loadgen.Generator // set by startFilled
}

// start starts a contender on the servers' cores, with its user and its replica, and returns when it is at rest.
func (b *bench) start(ctx context.Context, name string, c contender) (*server, error) {
	s, err := b.newServer(c)
	if err != nil {
		return nil, err
	}
	if err := b.boot(ctx, s, name, b.serverCores); err != nil {
		return nil, err
	}
	if c.user {
		if _, err := s.call(ctx, strings.Fields("ACL SETUSER "+appUser+" "+c.userRules())...); err != nil {
			return nil, err
		}
	}
	if c.replica {
		if err := b.follow(ctx, s); err != nil {
			return nil, err
		}
	}
	return s, s.waitQuiet(ctx)
}

// newServer gives a contender its folder and its ports.
func (b *bench) newServer(c contender) (*server, error) {
	both, err := certificate()
	if err != nil {
		return nil, err
	}
	s := &server{contender: c}
	if s.folder, err = b.newFolder(map[string]string{tlsFile: string(both), policyFile: c.policies}); err != nil {
		return nil, err
	}
	if c.tls {
		return s, b.reservePorts(&s.port, &s.tlsPort)
	}
	return s, b.reservePorts(&s.port)
}

// boot starts the server's process, the first time or again, and returns when it answers. The words of
// prefix come before its command line.
func (b *bench) boot(ctx context.Context, s *server, name, cores string, prefix ...string) error {
	argv := slices.Concat(prefix, b.argv(s.contender), []string{"--port", strconv.Itoa(s.port)})
	if s.tls {
		argv = append(argv, "--tls-port", strconv.Itoa(s.tlsPort))
	}
	p, err := b.launch(name, pinned(cores, s.folder, argv...))
	if err != nil {
		return err
	}
	s.process = p
	// Before the server listens there is no reply, and while it loads its keys the reply is an error.
	return s.await(ctx, startLimit, startInterval, func() error {
		_, err := s.call(ctx, "PING")
		return err
	})
}

// follow starts the server's replica, and returns when its link is up.
func (b *bench) follow(ctx context.Context, s *server) (err error) {
	c := s.contender
	c.saving, c.options = nothing, []string{"--replicaof", fmt.Sprint("127.0.0.1 ", cmp.Or(s.tlsPort, s.port))}
	if s.follower, err = b.newServer(c); err != nil {
		return err
	}
	var prefix []string
	if c.idleReplica {
		prefix = []string{"chrt", "--idle", "0"}
	}
	if err := b.boot(ctx, s.follower, s.name+"'s replica", b.clientCores, prefix...); err != nil {
		return err
	}
	return s.follower.await(ctx, followLimit, quietInterval, func() error {
		return s.follower.requireInfo(ctx, "replication", "up", "master_link_status")
	})
}

// remove ends a server that has no replica, and deletes its files.
func (s *server) remove() {
	s.kill()
	os.RemoveAll(s.folder)
}

// call sends one command on a new connection, as the default user. It returns the reply's text, with the
// elements of an array on separate lines. An error reply is an error.
func (s *server) call(ctx context.Context, words ...string) (string, error) {
	c, err := respclient.Dial(ctx, testenv.Address(s.port))
	if err != nil {
		return "", err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	reply, err := c.Do(words...)
	if err := cmp.Or(err, reply.Err()); err != nil {
		return "", fmt.Errorf("%s: %s: %w", s.name, words[0], err)
	}
	return reply.Lines(), nil
}

// info returns a number from a section of INFO.
func (s *server) info(ctx context.Context, section, name string) (float64, error) {
	text, err := s.call(ctx, "INFO", section)
	if err != nil {
		return 0, err
	}
	return numberOf(text, name)
}

// requireInfo returns an error unless those fields in a section of INFO have the wanted value.
func (s *server) requireInfo(ctx context.Context, section, want string, names ...string) error {
	text, err := s.call(ctx, "INFO", section)
	for _, name := range names {
		if got := fieldOf(text, name); err == nil && got != want {
			err = fmt.Errorf("%s is %s, not %s", name, got, want)
		}
	}
	return err
}

func (s *server) countKeys(ctx context.Context) (int, error) {
	reply, err := s.call(ctx, "DBSIZE")
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(reply)
}

// requireKeys returns an error unless the server has that many keys.
func (s *server) requireKeys(ctx context.Context, want int) error {
	keys, err := s.countKeys(ctx)
	if err == nil && keys != want {
		err = fmt.Errorf("%s has %d keys, not %d", s.name, keys, want)
	}
	return err
}

// replicaBehind returns how many bytes of the stream the replica has yet to apply, or 0 if there is none.
func (s *server) replicaBehind(ctx context.Context) (float64, error) {
	if s.follower == nil {
		return 0, nil
	}
	sent, sentErr := s.info(ctx, "replication", "master_repl_offset")
	applied, err := s.follower.info(ctx, "replication", "slave_repl_offset")
	return max(0, sent-applied), errors.Join(sentErr, err)
}

// settle returns when the server and its replica have completed all the work that a load has caused,
// and the kernel has nothing left to write for them.
func (s *server) settle(ctx context.Context) error {
	if s.hasAOF() {
		if err := sleep(ctx, aofLag); err != nil {
			return err
		}
	}
	err := s.await(ctx, followLimit, quietInterval, func() error {
		behind, err := s.replicaBehind(ctx)
		if err == nil && behind > 0 {
			err = fmt.Errorf("the replica is %.0f bytes behind", behind)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := s.waitQuiet(ctx); err != nil || !s.hasAOF() {
		return err
	}
	if err := s.requireInfo(ctx, "persistence", "ok", "aof_last_bgrewrite_status"); err != nil {
		return s.failed(err)
	}
	return syncFolder(s.folder)
}

func syncFolder(folder string) error {
	return filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			var file *os.File
			if file, err = os.Open(path); err == nil {
				err = errors.Join(file.Sync(), file.Close())
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // a rewrite has replaced it
			return nil
		}
		return err
	})
}

// waitQuiet returns when the server has come to rest, so that another can be measured beside it.
func (s *server) waitQuiet(ctx context.Context) error {
	keys, err := s.countKeys(ctx)
	if err != nil {
		return err
	}
	return s.await(ctx, quietLimit, 0, func() error {
		before, beforeErr := cpuTime(s.process)
		sleepErr := sleep(ctx, quietInterval)
		after, afterErr := cpuTime(s.process)
		if share := float64(after-before) / float64(quietInterval); share >= quietShare+float64(keys)*sweepShare {
			return fmt.Errorf("it still takes %.0f%% of a core", 100*share)
		}
		return errors.Join(beforeErr, sleepErr, afterErr,
			s.requireInfo(ctx, "persistence", "0", "rdb_bgsave_in_progress", "aof_rewrite_in_progress", "aof_rewrite_scheduled"))
	})
}

// cpuOf returns the CPU time that the server and the other processes spend on some work. It counts from
// when the work calls begin until the server has come to rest.
func (s *server) cpuOf(ctx context.Context, work func(begin func()) error, others ...*process) (time.Duration, error) {
	all := append([]*process{s.process}, others...)
	before, beforeErr := time.Duration(0), errors.New("the work never began")
	if err := work(func() { before, beforeErr = cpuTime(all...) }); err != nil {
		return 0, err
	}
	if err := s.settle(ctx); err != nil {
		return 0, err
	}
	after, err := cpuTime(all...)
	return after - before, errors.Join(beforeErr, err)
}
