package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"syscall"
	"time"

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

// cpuClock returns the time that all threads of a process have spent on a core, in user and system mode.
func cpuClock(pid int) (time.Duration, error) {
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|2), &t) // what clock_getcpuclockid returns
	return time.Duration(t.Nano()), err
}

// setPaused stops or continues the process. If the process is gone, the next call on it says so.
func (p *process) setPaused(paused bool) {
	signal := syscall.SIGCONT
	if paused {
		signal = syscall.SIGSTOP
	}
	_ = p.command.Process.Signal(signal)
}

// peakBytes returns the largest resident size of an ended process, or of one of its children.
func peakBytes(state *os.ProcessState) int64 {
	return int64(state.SysUsage().(*syscall.Rusage).Maxrss) << 10
}

const directIO = syscall.O_DIRECT
