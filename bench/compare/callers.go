package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// warmUpShare is the share of a turn's length for which the same calls run beforehand, so that
// connections are open and buffers have grown.
const warmUpShare = 0.2

// A job is the argument, in JSON, of a program in bench/clients.
//
// With Listen, the program serves one route over HTTP at that address. Otherwise it is a process of callers,
// which reads lengths of time from its input, in nanoseconds. For each, it calls for that long on random keys,
// and prints the number of calls. The Go program calls each key once if the length is 0. A call that is
// refused, or that the store did not decide, ends the process.
type job struct {
	Interface     string // a library, a framework, or a protocol of the Go program
	Call          string // one of the constants below
	URL           string // of the store; for a protocol, the address of the service
	Cluster       bool
	Listen        string
	Keys, Callers int
}

// The calls of a job.
const (
	noLimit     = "none"
	peerCall    = "peer"
	ruleCall    = "rule"
	closedCall  = "closed" // a rule that fails closed
	policyCall  = "policy"
	reserveCall = "reserve" // a reservation on the policy, and its settlement at another cost
)

// The protocols of the Go program.
const (
	viaGRPC  = "grpc"
	viaGet   = "get"
	viaCheck = "check"
	viaJSON  = "json"
)

// A checkout is a tree of the project, whose libraries run under this tree's programs in bench/clients.
type checkout struct {
	dir       string
	programs  string // this tree's bench/clients
	goProgram string
	suffix    string // of the names of its rows
}

// openCheckout builds the Go program for the tree in dir, or for this tree if that is empty.
func (b *bench) openCheckout(ctx context.Context, dir string) (*checkout, error) {
	output, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	folder, folderErr := b.newFolder(nil)
	if err := errors.Join(err, folderErr); err != nil {
		return nil, err
	}
	root := strings.TrimSpace(string(output))
	if dir == "" {
		dir = root
	}
	c := &checkout{dir: dir, programs: filepath.Join(root, "bench", "clients"), goProgram: filepath.Join(folder, "callers")}
	sources, _ := filepath.Glob(filepath.Join(c.programs, "go", "*.go")) // the pattern is valid
	return c, c.build(ctx, c.goProgram, slices.DeleteFunc(sources, func(name string) bool { return strings.HasSuffix(name, "_test.go") })...)
}

func (c *checkout) build(ctx context.Context, binary string, sources ...string) error {
	build := exec.CommandContext(ctx, "go", append([]string{"build", "-o", binary}, sources...)...)
	build.Dir = c.dir
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build in %s: %w\n%s", c.dir, err, output)
	}
	return nil
}

// argv returns the command line of the program that does a job. All languages trust the file tlsFile.
func (c *checkout) argv(j job) []string {
	encoded, _ := json.Marshal(j) // which holds nothing that could fail
	argv := []string{"env", "SSL_CERT_FILE=" + tlsFile, "NODE_EXTRA_CA_CERTS=" + tlsFile,
		"PYTHONPATH=" + filepath.Join(c.dir, "clients", "python", "src")}
	script := "callers"
	if j.Listen != "" {
		script = "application"
	}
	switch interfaces[j.Interface].language {
	case python:
		return append(argv, "python3", "-B", filepath.Join(c.programs, "python", script+".py"), string(encoded))
	case node:
		return append(argv, "node", filepath.Join(c.programs, "node", script+".mjs"), string(encoded), c.dir)
	}
	return append(argv, c.goProgram, string(encoded))
}

// jobCommand returns the command for a job, on the clients' cores and with the sizes of the run.
func (b *bench) jobCommand(tree *checkout, j job) (*exec.Cmd, error) {
	j.Keys, j.Callers = b.keys, b.clients
	both, err := certificate()
	folder, folderErr := b.newFolder(map[string]string{tlsFile: string(both)})
	return pinned(b.clientCores, folder, tree.argv(j)...), errors.Join(err, folderErr)
}

// callers is the tool's side of a process of callers.
type callers struct {
	*process
	lengths io.Writer
	counts  *bufio.Reader
}

func (b *bench) startCallers(tree *checkout, j job) (*callers, error) {
	command, err := b.jobCommand(tree, j)
	lengths, inErr := command.StdinPipe()
	counts, outErr := command.StdoutPipe()
	if err := errors.Join(err, inErr, outErr); err != nil {
		return nil, err
	}
	p, err := b.launch(strings.TrimSpace(j.Interface+" "+j.Call), command)
	return &callers{p, lengths, bufio.NewReader(counts)}, err
}

// callFor has the callers call for a length of time, or on each key once if that is 0.
func (c *callers) callFor(ctx context.Context, length time.Duration) (calls int64, err error) {
	defer context.AfterFunc(ctx, c.kill)()
	if _, err = fmt.Fprintln(c.lengths, int64(length)); err == nil {
		_, err = fmt.Fscanln(c.counts, &calls)
	}
	if err != nil {
		return 0, c.failed(err)
	}
	return calls, nil
}

// A cost is what some calls have taken.
type cost struct {
	calls        int64
	elapsed, cpu time.Duration
}

// callColumns are the figures of a cost. With several callers, the time is that between two answers.
var callColumns = []string{timeColumn, cpuColumn}

const timeColumn = "µs a call"

// addTurn has the callers call for a length of time, and adds that and the CPU time of some processes.
func (sum *cost) addTurn(ctx context.Context, c *callers, length time.Duration, counted ...*process) error {
	before, beforeErr := cpuTime(counted...)
	began := time.Now()
	calls, err := c.callFor(ctx, length)
	sum.elapsed += time.Since(began)
	after, afterErr := cpuTime(counted...)
	sum.calls, sum.cpu = sum.calls+calls, sum.cpu+after-before
	return errors.Join(beforeErr, err, afterErr)
}

func (sum cost) figures() figures {
	return figures{timeColumn: micros(sum.elapsed) / float64(sum.calls), cpuColumn: micros(sum.cpu) / float64(sum.calls)}
}

// turnOf returns the turn of a row that counts the CPU time of some processes.
func (b *bench) turnOf(c *callers, counted ...*process) func(context.Context) (figures, error) {
	return func(ctx context.Context) (figures, error) {
		var sum cost
		if _, err := c.callFor(ctx, 1+time.Duration(warmUpShare*float64(b.length))); err != nil {
			return nil, err
		}
		err := sum.addTurn(ctx, c, b.length, counted...)
		return sum.figures(), err
	}
}
