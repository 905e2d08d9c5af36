// Command go is the Go side of bench/compare's modes library, cellgate and release. Its argument is a job in
// JSON, which bench/compare/callers.go describes together with the input and the output.
//
// It imports no internal package, so that it also compiles against the library of an earlier release.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

type job struct {
	Interface, Call string
	URL, Listen     string
	Cluster         bool
	Keys, Callers   int
}

// A decider makes a caller's call on a key. Unless the call is allowed, it returns an error.
type decider func(ctx context.Context, caller, key int) error

var clients = map[string]func(job) (decider, error){
	"go":    job.viaLibrary,
	"grpc":  job.viaGRPC,
	"get":   job.viaGet,
	"check": job.viaCheck,
	"json":  job.viaJSON,
}

func main() {
	var j job
	if len(os.Args) != 2 || json.Unmarshal([]byte(os.Args[1]), &j) != nil {
		log.Fatal("this program is started by bench/compare")
	}
	if j.Listen != "" {
		log.Fatal(j.serve())
	}
	log.Fatal(j.takeTurns(os.Stdin, os.Stdout))
}

func (j job) takeTurns(in io.Reader, out io.Writer) error {
	decide, err := clients[j.Interface](j)
	if err != nil {
		return err
	}
	for {
		var length time.Duration
		if _, err := fmt.Fscanln(in, &length); err != nil {
			return err
		}
		calls, err := j.call(context.Background(), decide, length)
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

// keyNames returns the names of keys by their numbers. They are parts of one string, so that a call
// formats nothing and the garbage collector has nothing to scan.
func keyNames(count int) func(key int) string {
	const width = 12
	text := make([]byte, 0, count*width)
	for key := range count {
		text = fmt.Appendf(text, "k:%010d", key)
	}
	all := string(text)
	return func(key int) string { return all[key*width:][:width] }
}
