package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
)

func main() {
	// Deferred calls stop the servers, so an interrupt has to unwind the stack instead of killing the process.
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	if err != nil && ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	cancel()
	switch {
	case errors.Is(err, flag.ErrHelp):
		os.Exit(2)
	case err != nil:
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

// A bench is one run of the tool.
type bench struct {
	plan
	folder           string // of this run, on the disk to use
	report, progress io.Writer
	cleanups         []func() // end the processes and release their ports
}

// run is the tool, from the arguments to the report; it logs what it is doing to progress.
func run(ctx context.Context, arguments []string, report, progress io.Writer) error {
	p, err := parsePlan(arguments)
	if err != nil {
		return err
	}
	if err := checkTools(); err != nil {
		return err
	}
	b := &bench{plan: p, report: report, progress: progress}
	if b.folder, err = os.MkdirTemp(p.dir, "cellserver-compare-"); err != nil {
		return err
	}
	defer b.close()
	if err := b.build(ctx, cellserver, &b.cellserver); err != nil {
		return err
	}
	b.writeSetting(arguments)
	return b.measure(b, ctx)
}

// close leaves neither processes nor files behind.
func (b *bench) close() {
	b.closeFrom(0)
	os.RemoveAll(b.folder)
}

// closeFrom ends what was started since there were so many cleanups.
func (b *bench) closeFrom(first int) {
	for _, cleanup := range slices.Backward(b.cleanups[first:]) {
		cleanup()
	}
	b.cleanups = b.cleanups[:first]
}

// checkTools reports the first tool that is missing, before anything is built or started.
func checkTools() error {
	if runtime.GOOS != "linux" {
		return errors.New("this command measures on Linux only")
	}
	for _, tool := range []string{"taskset", "chrt", "redis-server"} {
		if _, err := exec.LookPath(tool); err != nil {
			return err
		}
	}
	return nil
}

// build builds ./cmd/name and sets binary to its path, unless a flag has named a binary.
func (b *bench) build(ctx context.Context, name string, binary *string) error {
	if *binary != "" {
		return nil
	}
	*binary = filepath.Join(b.folder, name)
	build := exec.CommandContext(ctx, "go", "build", "-o", *binary, "github.com/cellserver/cellserver/cmd/"+name)
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build ./cmd/%s: %w\n%s", name, err, output)
	}
	return nil
}
