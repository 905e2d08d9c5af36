package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A process is a running server, service or client.
type process struct {
	name    string
	command *exec.Cmd
	exited  chan struct{} // closed once the process is gone
}

// pinned returns a command that runs on the cores, in a folder. taskset replaces itself with the program,
// so the PID is the program's, every thread inherits the cores, and GOMAXPROCS is their number.
func pinned(cores, folder string, argv ...string) *exec.Cmd {
	command := testenv.Command("taskset", append([]string{"-c", cores}, argv...)...)
	command.Dir = folder
	return command
}

// launch starts a command, which ends with the run at the latest. Its output goes to a log in its folder.
func (b *bench) launch(name string, command *exec.Cmd) (*process, error) {
	p := &process{name, command, make(chan struct{})}
	log, err := os.Create(p.logPath())
	if err != nil {
		return nil, err
	}
	defer log.Close()
	if command.Stderr = log; command.Stdout == nil {
		command.Stdout = log
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	go func() {
		_ = command.Wait() // the log says how it ended; here it matters only that it did
		close(p.exited)
	}()
	b.cleanups = append(b.cleanups, p.kill)
	return p, nil
}

// newFolder returns a folder for one process, with files that have the given names and contents.
func (b *bench) newFolder(files map[string]string) (string, error) {
	folder, err := os.MkdirTemp(b.folder, "")
	if err != nil {
		return "", err
	}
	for name, text := range files {
		path := filepath.Join(folder, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600))
	}
	return folder, err
}

// reservePorts sets the ports to free ones of 127.0.0.1, which stay reserved until the run ends.
func (b *bench) reservePorts(ports ...*int) error {
	for _, port := range ports {
		free, release, err := testenv.ReservePort()
		if err != nil {
			return err
		}
		*port, b.cleanups = free, append(b.cleanups, release)
	}
	return nil
}

// kill ends the process, even a paused one, and returns when it is gone.
func (p *process) kill() {
	_ = p.command.Process.Kill() // an error means that the process is already gone
	<-p.exited
}

// await tries a condition at an interval until it returns nil. It gives up after limit, or when the process ends.
func (p *process) await(ctx context.Context, limit, interval time.Duration, condition func() error) error {
	for deadline := time.Now().Add(limit); ; {
		err := condition()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return p.failed(fmt.Errorf("after %v: %w", limit, err))
		}
		select {
		case <-p.exited:
			return p.failed(errors.New("the process has ended"))
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(interval):
		}
	}
}

func (p *process) logPath() string { return filepath.Join(p.command.Dir, "log") }

// failed adds the process's name and the end of its log to an error.
func (p *process) failed(err error) error {
	const most = 2000 // bytes: some twenty lines
	log := readFile(p.logPath())
	return fmt.Errorf("%s: %w\n%s", p.name, err, log[max(0, len(log)-most):])
}

// cpuTime returns the CPU time that the processes have used so far. It includes their finished
// children, because Redis forks to rewrite its AOF.
func cpuTime(processes ...*process) (sum time.Duration, err error) {
	for _, p := range processes {
		own, ownErr := cpuClock(p.command.Process.Pid)
		children, childrenErr := parseChildTimes(p.proc("stat"))
		if err := errors.Join(ownErr, childrenErr); err != nil {
			return 0, p.failed(err)
		}
		sum += own + children
	}
	return sum, nil
}

// parseChildTimes reads the fields cutime and cstime, the 16th and 17th. The second is a name that may hold spaces.
func parseChildTimes(stat string) (time.Duration, error) {
	const cutime, cstime = 16, 17
	const tick = 10 * time.Millisecond                                  // on every Linux
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:]) // from the third on
	if len(fields) <= cstime-3 {
		return 0, fmt.Errorf("not a process's stat: %q", stat)
	}
	user, userErr := strconv.Atoi(fields[cutime-3])
	system, systemErr := strconv.Atoi(fields[cstime-3])
	return time.Duration(user+system) * tick, errors.Join(userErr, systemErr)
}

// resident returns how many bytes of the process are in memory.
func (p *process) resident() (float64, error) {
	kib, err := numberOf(p.proc("status"), "VmRSS")
	return kib * 1024, err
}

// proc returns a file of /proc/PID.
func (p *process) proc(name string) string {
	return readFile(fmt.Sprintf("/proc/%d/%s", p.command.Process.Pid, name))
}

// fieldOf finds the first line "name: value" in the text of INFO or of a file in /proc, or returns "unknown".
func fieldOf(text, name string) string {
	for line := range strings.Lines(text) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return "unknown"
}

// numberOf is fieldOf for a number, which a unit may follow.
func numberOf(text, name string) (float64, error) {
	digits, _, _ := strings.Cut(fieldOf(text, name), " ")
	n, err := strconv.ParseFloat(digits, 64)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	return n, nil
}

// sleep waits, unless the run is interrupted.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
