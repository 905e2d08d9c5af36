package testenv

import (
	"net"
	"sync/atomic"
	"time"
)

// patience only ends a test that hangs.
const patience = time.Minute

// A PatientConn gives each read and each write a minute. So a test fails if its server hangs, but not if
// a busy machine makes the whole test slow. Setting a deadline turns that off.
type PatientConn struct {
	net.Conn
	hasDeadline atomic.Bool
}

// Read is that of net.Conn.
func (c *PatientConn) Read(b []byte) (int, error) {
	if !c.hasDeadline.Load() {
		_ = c.Conn.SetReadDeadline(time.Now().Add(patience)) // the read reports a closed connection
	}
	return c.Conn.Read(b)
}

// Write is that of net.Conn.
func (c *PatientConn) Write(b []byte) (int, error) {
	if !c.hasDeadline.Load() {
		_ = c.Conn.SetWriteDeadline(time.Now().Add(patience))
	}
	return c.Conn.Write(b)
}

// SetDeadline is that of net.Conn.
func (c *PatientConn) SetDeadline(at time.Time) error {
	c.hasDeadline.Store(true)
	return c.Conn.SetDeadline(at)
}

// Impatiently runs reads and writes under one deadline, and then gives each its minute again.
func (c *PatientConn) Impatiently(limit time.Duration, use func()) {
	_ = c.SetDeadline(time.Now().Add(limit))
	defer c.hasDeadline.Store(false)
	use()
}
