package main

import (
	"os"
	"syscall"
)

// setStopped stops a process, or lets it continue.
func setStopped(p *os.Process, stopped bool) error {
	if stopped {
		return p.Signal(syscall.SIGSTOP)
	}
	return p.Signal(syscall.SIGCONT)
}
