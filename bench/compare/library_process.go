package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/pprof"
	"strings"
	"time"
)

// libraryClientName is the tool's first argument when it starts itself as a library's client. The
// second is a job in JSON.
const libraryClientName = "library-client"

// fillJob stands for a load in the job that creates the keys.
const fillJob = "fill"

// A client prints an event on a line of its own, and waits for an empty line, which says that the
// tool has acted on it. The client's last line is its result, a JSON object.
const (
	eventBegin    = "begin"    // the measured calls are about to start
	eventEnd      = "end"      // they have all returned
	eventStop     = "stop"     // the store is to be stopped
	eventContinue = "continue" // the store is to continue
)

// A job is what one client process does.
type job struct {
	Library, Load  string
	Port           int // of the store or the service, on 127.0.0.1
	Keys, Distinct int
	Routes         int // of the service's rules
	Rate           int
	Duration       time.Duration
	Profile        string // file for a CPU profile; empty: none
}

// runClient runs a job in a new process on cores, calls handle for each of its events, and decodes
// its result. The process has ended when runClient returns.
func runClient(ctx context.Context, cores string, j job, result any, handle func(event string, pid int) error) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	encoded, err := json.Marshal(j)
	if err != nil {
		return err
	}
	// The process is pinned before Go's runtime starts, so GOMAXPROCS is the number of these cores.
	command := exec.CommandContext(ctx, "taskset", "-c", cores, self, libraryClientName, string(encoded))
	var stderr bytes.Buffer
	command.Stderr = &stderr
	replies, err := command.StdinPipe()
	if err != nil {
		return err
	}
	output, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	err = followClient(output, replies, result, func(event string) error {
		return handle(event, command.Process.Pid)
	})
	if err != nil {
		_ = command.Process.Kill() // an error means that the process is already gone
	}
	if err := errors.Join(err, command.Wait()); err != nil {
		return fmt.Errorf("%w\n%s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return nil
}

// followClient answers a client's events up to its result.
func followClient(output io.Reader, replies io.Writer, result any, handle func(event string) error) error {
	lines := bufio.NewScanner(output)
	for lines.Scan() {
		if strings.HasPrefix(lines.Text(), "{") {
			return json.Unmarshal(lines.Bytes(), result)
		}
		if err := handle(lines.Text()); err != nil {
			return err
		}
		if _, err := io.WriteString(replies, "\n"); err != nil {
			return err
		}
	}
	return errors.Join(errors.New("the client ended without a result"), lines.Err())
}

// runLibraryClient is the client process.
func runLibraryClient(ctx context.Context, arguments []string) error {
	if len(arguments) != 1 {
		return errors.New(libraryClientName + " JOB")
	}
	var j job
	if err := json.Unmarshal([]byte(arguments[0]), &j); err != nil {
		return err
	}
	result, err := j.run(ctx)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}

func (j job) run(ctx context.Context) (any, error) {
	if j.Library == grpcClient {
		return j.callGate(ctx)
	}
	switch j.Load {
	case fillJob:
		return j.fill(ctx)
	case outageLoad:
		return j.outage(ctx)
	case memoryLoad:
		return j.memory(ctx)
	}
	l, ok := libraryLoadNamed(j.Load)
	if !ok {
		return nil, fmt.Errorf("unknown load %q", j.Load)
	}
	return j.calls(ctx, l)
}

// announce tells the tool of an event, and returns when the tool has acted on it.
func announce(event string) error {
	if _, err := fmt.Println(event); err != nil {
		return err
	}
	_, err := os.Stdin.Read(make([]byte, 1))
	return err
}

// profiled runs f, under the CPU profiler if the job asks for that.
func (j job) profiled(f func() error) error {
	if j.Profile == "" {
		return f()
	}
	var profile bytes.Buffer
	if err := pprof.StartCPUProfile(&profile); err != nil {
		return err
	}
	err := f()
	pprof.StopCPUProfile()
	return errors.Join(err, os.WriteFile(j.Profile, profile.Bytes(), 0o644))
}
