//go:build unix

package process

import (
	"fmt"
	"math"
	"time"

	"golang.org/x/sys/unix"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/logging"
)

const (
	// reservedFiles is how many descriptors are kept for things other than clients, as in Redis: listeners, standard streams,
	// the runtime's own.
	reservedFiles = 32
	// filesPerShard is how many files an event loop opens: its epoll instance and the one that wakes it.
	filesPerShard = 2
	// busFiles is how many descriptors a node of a cluster keeps for the bus, if that is at most a quarter of all.
	busFiles = 512
)

// clientsThatFit returns how many clients the limit on open files leaves room for, which may be 0 or negative. (Go raises the
// soft limit to the hard one when the program starts.)
func clientsThatFit(c *config.Config) (clients, openFiles int64, err error) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0, 0, fmt.Errorf("cannot tell how many files may be open: %w", err)
	}
	openFiles = int64(min(uint64(limit.Cur), math.MaxInt64))
	clients = openFiles - reservedFiles - filesPerShard*int64(c.Shards)
	if c.ClusterEnabled {
		clients -= min(busFiles, openFiles/4)
	}
	if c.HasStandalonePort() {
		clients /= 2 // a relayed client also has a link to the master
	}
	return clients, openFiles, nil
}

// FitMaxClients lowers maxclients to what the limit on open files allows.
func FitMaxClients(config *config.Config, log *logging.Logger) error {
	fit, openFiles, err := clientsThatFit(config)
	switch {
	case err != nil:
		return err
	case fit >= int64(config.MaxClients):
		return nil
	case fit <= 0:
		return fmt.Errorf("only %d files may be open, and %d shards leave none of them for clients; raise the limit (ulimit -n)",
			openFiles, config.Shards)
	}
	log.Warning("maxclients is %d instead of %d: no more than %d files may be open (ulimit -n)", fit, config.MaxClients, openFiles)
	config.MaxClients = int(fit)
	return nil
}

// CheckMaxClients refuses a maxclients that the limit on open files does not allow.
func CheckMaxClients(next *config.Config) error {
	fit, _, err := clientsThatFit(next)
	if err == nil && fit < int64(next.MaxClients) {
		err = fmt.Errorf("The operating system is not able to handle the specified number of clients, try with %d", fit)
	}
	return err
}

// MonotonicMicros returns the time that systemd uses to order messages.
func MonotonicMicros() int64 {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // every system has this clock
	return now.Nano() / int64(time.Microsecond)
}

// CPU returns the processor time that the process has used.
func CPU() (user, system time.Duration, known bool) {
	var usage unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &usage); err != nil {
		return 0, 0, false
	}
	return time.Duration(usage.Utime.Nano()), time.Duration(usage.Stime.Nano()), true
}

// MajorFaults asks the kernel.
func (OS) MajorFaults() int64 {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage) // fails only for wrong arguments
	return int64(usage.Majflt)
}
