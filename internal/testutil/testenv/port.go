package testenv

import (
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"strconv"
	"syscall"
	"testing"
)

// Ports come from below the ephemeral range, so no outgoing connection takes one before its server
// starts or while it restarts. The same holds for the default cluster bus port, 10,000 higher.
const (
	firstPort = 12_000
	portCount = 10_000
)

// FreePort returns a TCP port on loopback that is reserved until the test ends.
func FreePort(t testing.TB) int {
	t.Helper()
	port, release, err := ReservePort()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return port
}

// ReservePort returns a TCP port on loopback on which nothing listens. Until release is called, no
// other call returns the same port, in this process or in another.
func ReservePort() (port int, release func(), err error) {
	start := rand.IntN(portCount)
	for i := range portCount {
		port = firstPort + (start+i)%portCount
		if release, err = reserve(port); err == nil {
			return port, release, nil
		}
	}
	return 0, nil, fmt.Errorf("no free port: %w", err)
}

// reserve binds the UDP port of the same number, as a lock that ends with the process.
func reserve(port int) (release func(), err error) {
	if runtime.GOOS == "linux" {
		// A child forked now would keep the trial listener open until its exec. On other
		// systems, package net may take this lock itself.
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	lock, err := net.ListenPacket("udp", Address(port))
	if err != nil {
		return nil, err
	}
	trial, err := net.Listen("tcp", Address(port))
	if err != nil {
		lock.Close()
		return nil, err
	}
	trial.Close()
	return func() { lock.Close() }, nil
}

// Address returns the address of a port on loopback.
func Address(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }
