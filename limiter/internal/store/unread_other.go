//go:build !unix

package store

import "net"

func hasUnread(net.Conn) bool { return false }
