//go:build !linux

package linger

import "net"

// PeerClosed reports false, since other systems are not asked.
func PeerClosed(net.Conn) bool { return false }

// Shutdown does nothing: only on Linux do the loops have descriptors.
func Shutdown(int) {}

// SkipTimeWait does nothing, for the same reason.
func SkipTimeWait(int) {}
