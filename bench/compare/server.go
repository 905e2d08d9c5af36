package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/internal/testenv"
)

const (
	startLimit = 10 * time.Second // until a started server answers PING
	stopLimit  = 20 * time.Second // from SIGTERM to SIGKILL: a log has to be completed

	// A server is quiet when it uses less than quietShare of a core for quietInterval. Redis's timers, which tick ten times a
	// second, use a fifth of that.
	quietInterval = 100 * time.Millisecond
	quietShare    = 0.02
	quietLimit    = 15 * time.Second
	// sweepShare is added for each key, since an idle server keeps looking for those that have expired.
	sweepShare = 0.003 / 1e6

	// logLag is how long after the replies a log may still have work left, unless it is synced for each reply: it is written
	// once a second.
	logLag = 1300 * time.Millisecond
)

// server is a running contender.
type server struct {
	contender
	cores     string // as taskset -c takes them
	folder    string // its own: the files it keeps, and its log
	port      int
	tlsPort   int
	scriptSHA string
	process   *exec.Cmd
	exited    chan struct{} // closed once the process is gone
	replica   *server       // follows this one; nil: there is none

	calls *loadgen.Generator // set by client.fill
}

// newServer starts c on a free port of 127.0.0.1, pinned to cores, with its own folder below parent.
func newServer(c contender, cores, parent string) (*server, error) {
	folder, err := os.MkdirTemp(parent, "server-")
	if err != nil {
		return nil, err
	}
	if policy := c.work.Form.Policy; policy != "" {
		const name = "policies.conf" // the server runs in its folder
		if err := os.WriteFile(filepath.Join(folder, name), []byte(policy), 0o644); err != nil {
			return nil, err
		}
		c.argv = slices.Concat(c.argv, []string{"--policy-file", name})
	}
	s := &server{contender: c, cores: cores, folder: folder}
	if err := s.launch(); err != nil {
		return nil, fmt.Errorf("%s: %w", c.name, err)
	}
	return s, nil
}

// startServer is newServer for a server that is to be measured. It returns once the server answers a call correctly. The caller stops it.
func startServer(ctx context.Context, c contender, cores, parent string) (*server, error) {
	s, err := newServer(c, cores, parent)
	if err != nil {
		return nil, err
	}
	if err := s.prepare(ctx); err != nil {
		s.stop()
		return nil, fmt.Errorf("%s: %w\n%s", c.name, err, s.logTail())
	}
	return s, nil
}

// launch starts the process in the server's folder, the first time or again.
func (s *server) launch() error {
	log, err := os.Create(s.logPath())
	if err != nil {
		return err
	}
	defer log.Close()
	port, release, err := testenv.ReservePort()
	if err != nil {
		return err
	}
	s.port = port

	// taskset replaces itself with the server, so the PID is the server's, and every thread inherits the cores.
	argv := append([]string{"-c", s.cores}, s.argv...)
	releaseTLS := func() {}
	if s.tls {
		options, err := s.tlsOptions()
		if err == nil {
			s.tlsPort, releaseTLS, err = testenv.ReservePort()
		}
		if err != nil {
			release()
			return err
		}
		argv = append(append(argv, options...), "--tls-port", strconv.Itoa(s.tlsPort))
	}
	s.process = testenv.Command("taskset", argv...)
	if s.portVariable == "" {
		s.process.Args = append(s.process.Args, "--port", strconv.Itoa(s.port))
	} else {
		s.process.Env = append([]string{s.portVariable + "=" + strconv.Itoa(s.port)}, s.env...)
	}
	s.process.Dir, s.process.Stdout, s.process.Stderr = s.folder, log, log
	if err := s.process.Start(); err != nil {
		release()
		releaseTLS()
		return err
	}
	process, exited := s.process, make(chan struct{})
	s.exited = exited
	go func() {
		// The server's log says how it ended; here it matters only that it did.
		_ = process.Wait()
		release()
		releaseTLS()
		close(exited)
	}()
	return nil
}

// waitFor waits until the server replies to the words as wanted. Before the server listens there is no reply, and while it
// loads its data the reply is an error.
func (s *server) waitFor(ctx context.Context, limit, interval time.Duration, want string, words ...string) error {
	deadline := time.Now().Add(limit)
	for {
		reply, err := s.call(ctx, words...)
		if err == nil && reply == want {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s: not %s within %v, but %q, %v", words[0], want, limit, reply, err)
		}
		select {
		case <-s.exited:
			return errors.New("the process ended before it answered")
		default:
		}
		if err := sleep(ctx, interval); err != nil {
			return err
		}
	}
}

// prepare waits for the server to answer, loads its script and makes sure that a call gets a throttle reply, so that no error
// is ever measured as if it were a decision.
func (s *server) prepare(ctx context.Context) error {
	if err := s.waitFor(ctx, startLimit, 20*time.Millisecond, "PONG", "PING"); err != nil {
		return err
	}
	if s.clustered {
		if _, err := s.call(ctx, "CLUSTER", "ADDSLOTSRANGE", "0", "16383"); err != nil {
			return err
		}
	}
	if s.user {
		if err := s.addUser(ctx); err != nil {
			return err
		}
	}
	if s.script != "" {
		sha, err := s.call(ctx, "SCRIPT", "LOAD", s.script)
		if err != nil {
			return err
		}
		s.scriptSHA = sha
	}
	if err := s.tryCall(ctx); err != nil {
		return err
	}
	return s.waitQuiet(ctx)
}

// tryCall makes a call, and checks that it reaches a log that is synced for each reply: redis-cell before 0.3.0 does not log
// its calls, and is fast with any policy.
func (s *server) tryCall(ctx context.Context) error {
	before, err := s.call(ctx, "INFO", "persistence")
	if err != nil {
		return err
	}
	reply, err := s.call(ctx, s.request(s.scriptSHA, "probe", usualLimit)...)
	if err != nil {
		return err
	}
	if _, err := parseThrottleReply(reply); err != nil {
		return err
	}
	after, err := s.call(ctx, "INFO", "persistence")
	if err != nil {
		return err
	}
	if size := "aof_current_size"; s.log == always && infoField(before, size) == infoField(after, size) {
		return errors.New("a call was answered that is not in the log")
	}
	return nil
}

// call sends one command on a new connection and returns the reply as replyText does.
func (s *server) call(ctx context.Context, words ...string) (string, error) {
	c, err := dial(ctx, s.port)
	if err != nil {
		return "", err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	return c.do(words...)
}

// parseThrottleReply reads the five integers of a throttle reply, one per line.
func parseThrottleReply(reply string) ([5]int64, error) {
	var integers [5]int64
	lines := strings.Split(reply, "\n")
	if len(lines) != len(integers) {
		return integers, fmt.Errorf("not the five integers of a throttle reply: %q", reply)
	}
	for i, line := range lines {
		n, err := strconv.ParseInt(line, 10, 64)
		if err != nil {
			return integers, fmt.Errorf("not the five integers of a throttle reply: %q", reply)
		}
		integers[i] = n
	}
	return integers, nil
}

// settle returns when the server and its replica have completed all the work that a load has caused,
// and the kernel has nothing left to write for them.
func (s *server) settle(ctx context.Context) error {
	if s.log == everySecond || s.log == whenever {
		if err := sleep(ctx, logLag); err != nil {
			return err
		}
	}
	if err := s.waitReplica(ctx); err != nil {
		return err
	}
	if err := s.waitQuiet(ctx); err != nil || s.log == "" {
		return err
	}
	return filepath.WalkDir(s.folder, func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			var file *os.File
			if file, err = os.Open(path); err == nil {
				err = errors.Join(file.Sync(), file.Close())
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // a rewrite has replaced it
			return nil
		}
		return err
	})
}

// waitQuiet returns when the server has come to rest.
func (s *server) waitQuiet(ctx context.Context) error {
	reply, err := s.call(ctx, "DBSIZE")
	if err != nil {
		return err
	}
	keys, err := strconv.ParseFloat(reply, 64)
	if err != nil {
		return fmt.Errorf("DBSIZE: %w", err)
	}
	deadline := time.Now().Add(quietLimit)
	for {
		share, err := s.cpuShare(ctx, quietInterval)
		if err != nil {
			return err
		}
		saving, err := s.saving(ctx)
		if err != nil {
			return err
		}
		if share < quietShare+keys*sweepShare && !saving {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s still takes %.0f%% of a core %v after its load: no other server can be measured beside it",
				s.name, 100*share, quietLimit)
		}
	}
}

// cpuShare returns how many cores the server kept busy for an interval.
func (s *server) cpuShare(ctx context.Context, interval time.Duration) (float64, error) {
	before, err := s.cpu()
	if err != nil {
		return 0, err
	}
	if err := sleep(ctx, interval); err != nil {
		return 0, err
	}
	after, err := s.cpu()
	if err != nil {
		return 0, err
	}
	spent, err := after.since(before)
	return float64(spent) / float64(interval), err
}

func (s *server) cpu() (cpuTimes, error) {
	return readCPUTimes(fmt.Sprintf("/proc/%d", s.process.Process.Pid))
}

// saving reports whether the server is writing a snapshot or a new base of its log, or is about to.
func (s *server) saving(ctx context.Context) (bool, error) {
	info, err := s.call(ctx, "INFO", "persistence")
	if err != nil {
		return false, err
	}
	for _, field := range []string{"rdb_bgsave_in_progress", "aof_rewrite_in_progress", "aof_rewrite_scheduled"} {
		switch infoField(info, field) {
		case "0":
		case "1":
			return true, nil
		default:
			return false, fmt.Errorf("INFO persistence has no usable %s: %q", field, info)
		}
	}
	return false, nil
}

// infoNumber returns a field of a section of INFO.
func (s *server) infoNumber(ctx context.Context, section, name string) (int64, error) {
	info, err := s.call(ctx, "INFO", section)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(infoField(info, name), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s: %s: %w", s.name, name, err)
	}
	return n, nil
}

// infoField returns a field of INFO, or "" if there is none with that name.
func infoField(info, name string) string {
	for line := range strings.Lines(info) {
		if value, ok := strings.CutPrefix(line, name+":"); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// stop ends the process and returns when it is gone. It does nothing if the server has already ended.
func (s *server) stop() {
	if s.replica != nil {
		s.replica.stop()
	}
	// An error means that the process is already gone, which is the goal.
	_ = s.process.Process.Signal(syscall.SIGTERM)
	select {
	case <-s.exited:
	case <-time.After(stopLimit):
		s.kill()
	}
}

// kill ends the process, whatever it is doing, and returns when it is gone.
func (s *server) kill() {
	_ = s.process.Process.Kill() // an error means that the process is already gone
	<-s.exited
}

func (s *server) logPath() string { return filepath.Join(s.folder, "log") }

// logTail returns the end of what the server printed, for an error message.
func (s *server) logTail() string {
	const most = 2000 // bytes: some twenty lines
	log, err := os.ReadFile(s.logPath())
	if err != nil {
		return err.Error()
	}
	return string(log[max(0, len(log)-most):])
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
