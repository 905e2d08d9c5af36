//go:build !unix

package netio

import "net"

// setBacklog does nothing: the queue keeps the system's default length.
func setBacklog(net.Listener, int) error { return nil }
