//go:build !linux

package main

import "errors"

var errNotLinux = errors.New("latencies are measured on Linux only")

func pinThread(string) error { return errNotLinux }
