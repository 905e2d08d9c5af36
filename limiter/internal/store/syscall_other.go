//go:build unix && !linux

package store

import "syscall"

var sysRead, sysWrite = syscall.Read, syscall.Write
