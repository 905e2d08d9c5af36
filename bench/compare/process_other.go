//go:build !linux

package main

import (
	"errors"
	"os"
	"time"
)

var errNotLinux = errors.New("this command measures on Linux only")

func pinThread(string) error              { return errNotLinux }
func cpuClock(int) (time.Duration, error) { return 0, errNotLinux }
func (*process) setPaused(bool)           {}
func peakBytes(*os.ProcessState) int64    { return 0 }

const directIO = 0
