//go:build !linux && !darwin

package linger

import "net"

// Other systems are not asked for a socket's queues, so the peer's silence alone decides.

func hasUnsent(net.Conn) bool { return false }
func hasUnread(net.Conn) bool { return false }
