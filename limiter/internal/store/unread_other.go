//go:build !unix

package store

import "net"

func peek(net.Conn) input { return nothing }
