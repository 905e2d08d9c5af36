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
	"syscall"
	"time"
)

func main() {
	// Deferred calls stop the servers, so an interrupt has to unwind the stack instead of killing the process.
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Getenv("REDIS_CELL_SO"), os.Stdout, os.Stderr)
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

// run is the tool, from the arguments to the report on stdout; it logs what it is doing to progress.
func run(ctx context.Context, arguments []string, cellModule string, stdout, progress io.Writer) error {
	if len(arguments) > 0 && arguments[0] == attackName {
		return runAttack(ctx, arguments[1:])
	}
	if len(arguments) > 0 && arguments[0] == libraryClientName {
		return runLibraryClient(ctx, arguments[1:])
	}
	p, err := parsePlan(arguments, cellModule)
	if err != nil {
		return err
	}
	if err := checkTools(); err != nil {
		return err
	}
	folder, err := os.MkdirTemp(p.dir, "cellserver-compare-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)

	binary, err := commandBinary(ctx, cellserver, p.cellserver, folder)
	if err != nil {
		return err
	}
	if cellModule != "" {
		if cellModule, err = filepath.Abs(cellModule); err != nil {
			return err
		}
	}
	var reports []byte
	for _, p := range p.byWorkload() {
		setting := describeSetting(p, binary, cellModule, arguments, time.Now())
		report, err := p.measure(ctx, bench{p, binary, cellModule, folder, setting, progress})
		if err != nil {
			return err
		}
		if len(reports) > 0 {
			report = "\n" + report
		}
		if _, err := io.WriteString(stdout, report); err != nil {
			return err
		}
		reports = append(reports, report...)
	}
	if p.out == "" {
		return nil
	}
	return os.WriteFile(p.out, reports, 0o644)
}

// checkTools reports the first tool that is missing, before anything is built or started.
func checkTools() error {
	for _, tool := range []string{"taskset", "chrt", "redis-server"} {
		if _, err := exec.LookPath(tool); err != nil {
			return err
		}
	}
	if _, err := os.Stat("/proc/self/schedstat"); err != nil {
		return fmt.Errorf("CPU time is read from Linux's schedstat: %w", err)
	}
	return nil
}

const module = "github.com/cellserver/cellserver"

// commandBinary returns the absolute path of the given binary, or of ./cmd/name built into folder.
func commandBinary(ctx context.Context, name, given, folder string) (string, error) {
	if given != "" {
		return filepath.Abs(given)
	}
	built := filepath.Join(folder, name)
	build := exec.CommandContext(ctx, "go", "build", "-o", built, module+"/cmd/"+name)
	if output, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build ./cmd/%s: %w\n%s", name, err, output)
	}
	return built, nil
}
