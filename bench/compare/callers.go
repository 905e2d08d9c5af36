package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// callersName is the tool's first argument when it starts itself to call through a client library. The
// second is a job in JSON. The process reads lengths of time from its input, in nanoseconds. For each,
// it calls for that long and prints the number of calls. A length of 0 has it call each key once.
const callersName = "callers"

// warmUpShare is the share of a turn's length for which the same calls run beforehand, so that
// connections are open and buffers have grown.
const warmUpShare = 0.2

// A job is what a process of callers does.
type job struct {
	Client        string // a key of clients
	Port          int    // of the store or the service, on 127.0.0.1
	Keys, Callers int
}

// A decider makes a caller's call on a key. Unless the call is allowed, it returns an error.
type decider func(ctx context.Context, caller, key int) error

var clients = map[string]func(job) (decider, error){
	ourLibrary: job.viaLimiter,
	redisRate:  job.viaRedisRate,
	grpcClient: job.viaGRPC,
}

// runCallers is the process of callers.
func runCallers(ctx context.Context, encoded string, in io.Reader, out io.Writer) error {
	var j job
	if err := json.Unmarshal([]byte(encoded), &j); err != nil || clients[j.Client] == nil {
		return fmt.Errorf("not a job: %s", encoded)
	}
	decide, err := clients[j.Client](j)
	if err != nil {
		return err
	}
	for {
		var length time.Duration
		if _, err := fmt.Fscanln(in, &length); err != nil {
			return err
		}
		calls, err := j.call(ctx, decide, length)
		if err != nil {
			return err
		}
		fmt.Fprintln(out, calls)
	}
}

// call has each caller call as fast as it is answered, at least once, and returns the number of calls.
func (j job) call(ctx context.Context, decide decider, length time.Duration) (int64, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var over atomic.Bool
	defer time.AfterFunc(length, func() { over.Store(true) }).Stop()
	nextKey := func(caller, n int) (key int, more bool) {
		if length == 0 {
			key = n*j.Callers + caller
			return key, key < j.Keys
		}
		return rand.IntN(j.Keys), n == 0 || !over.Load()
	}
	var calls atomic.Int64
	var callers sync.WaitGroup
	for caller := range j.Callers {
		callers.Go(func() {
			own, cancel := context.WithCancel(ctx) // as a request has
			defer cancel()
			for n := 0; ; n++ {
				key, more := nextKey(caller, n)
				if !more {
					calls.Add(int64(n))
					return
				}
				if err := decide(own, caller, key); err != nil {
					fail(err)
					return
				}
			}
		})
	}
	callers.Wait()
	return calls.Load(), context.Cause(ctx)
}

// callers is the tool's side of a process of callers.
type callers struct {
	*process
	lengths io.Writer
	counts  *bufio.Reader
}

// startCallers starts a process on the clients' cores, which calls the port through one of clients.
func (b *bench) startCallers(client string, port int) (*callers, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return b.launchCallers(client, self, callersName, b.job(client, port))
}

// job returns the argument for a process of callers.
func (b *bench) job(client string, port int) string {
	encoded, _ := json.Marshal(job{client, port, b.keys, b.clients}) // which holds nothing that could fail
	return string(encoded)
}

func (b *bench) launchCallers(name string, argv ...string) (*callers, error) {
	folder, folderErr := b.newFolder(nil)
	command := pinned(b.clientCores, folder, argv...)
	lengths, inErr := command.StdinPipe()
	counts, outErr := command.StdoutPipe()
	if err := errors.Join(folderErr, inErr, outErr); err != nil {
		return nil, err
	}
	p, err := b.launch(name, command)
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

// createKeys calls each key once. Otherwise the faster contender would mostly update keys while the
// slower one still creates them.
func (b *bench) createKeys(ctx context.Context, client string, port int) error {
	c, err := b.startCallers(client, port)
	if err != nil {
		return err
	}
	defer c.kill()
	_, err = c.callFor(ctx, 0)
	return err
}

// costOfCallers measures a turn of a new process of callers. It counts the CPU time of the store and of
// the service, or, where the service is nil, of the store and the callers.
func (b *bench) costOfCallers(ctx context.Context, client string, port int, store *server, service *process) (figures, error) {
	c, err := b.startCallers(client, port)
	if err != nil {
		return nil, err
	}
	defer c.kill()
	if service == nil {
		service = c.process
	}
	if _, err := c.callFor(ctx, 1+time.Duration(warmUpShare*float64(b.length))); err != nil {
		return nil, err
	}
	if err := store.settle(ctx); err != nil {
		return nil, err
	}
	var calls int64
	var elapsed time.Duration
	cpu, err := store.cpuOf(ctx, func(begin func()) (err error) {
		begin()
		began := time.Now()
		calls, err = c.callFor(ctx, b.length)
		elapsed = time.Since(began)
		return err
	}, service)
	return cpuFigures(calls, cpu, elapsed), err
}
