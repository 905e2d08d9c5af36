//go:build !linux

package main

import "os"

func setStopped(*os.Process, bool) error { return errNotLinux }
