package main

import (
	"fmt"
	"os/exec"
	"runtime"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// pinThread locks the goroutine to its own thread, on the cores. The thread ends with the goroutine.
func pinThread(cores string) error {
	runtime.LockOSThread()
	output, err := exec.Command("taskset", "-c", "-p", cores, strconv.Itoa(syscall.Gettid())).CombinedOutput()
	if err != nil {
		return fmt.Errorf("taskset: %w: %s", err, output)
	}
	// By default a sleep may take 50 µs longer, which would count as latency.
	return unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0)
}
