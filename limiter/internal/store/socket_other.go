//go:build !unix

package store

import "net"

func systemSocket(conn net.Conn) *socket { return &socket{Conn: conn} }
