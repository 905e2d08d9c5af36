//go:build !unix

package loadgen

import (
	"errors"
	"net"
	"net/netip"
	"time"
)

var errNotUnix = errors.New("the load generator needs Linux, macOS or another Unix")

func descriptor(net.Conn) (int, error)  { return 0, errNotUnix }
func dial(netip.AddrPort) (int, error)  { return 0, errNotUnix }
func closeNow(int)                      {}
func readNow(int, []byte) (int, error)  { return 0, errNotUnix }
func writeNow(int, []byte) (int, error) { return 0, errNotUnix }

type poller struct{}

func (*poller) add(int)                 {}
func (poller) poll() error              { return errNotUnix }
func (poller) ready(int) bool           { return false }
func (poller) wait(time.Duration) error { return errNotUnix }
