package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

func defineRelease(p *plan, flags *flag.FlagSet) {
	flags.StringVar(&p.checkout, "checkout", "", "a checkout of the earlier release, with its Node package built")
}

// A checkout is a tree of the project, and the programs that were built from it.
type checkout struct{ name, dir, compare, gate string }

// release measures the CPU time that each library and cellgate take themselves, beside those of -checkout.
func (b *bench) release(ctx context.Context) error {
	if b.checkout == "" {
		return errors.New("-checkout is required")
	}
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return err
	}
	trees := []*checkout{{name: "this tree", dir: strings.TrimSpace(string(root))}, {name: baseline, dir: b.checkout}}
	for _, tree := range trees {
		if err := tree.build(ctx, b.folder); err != nil {
			return err
		}
	}
	store, err := b.start(ctx, cellserver, contender{kind: cellserver})
	if err != nil {
		return err
	}
	scripts := filepath.Join(trees[0].dir, "bench", "clients")
	python, node := filepath.Join(scripts, "python", "callers.py"), filepath.Join(scripts, "node", "callers.mjs")
	port, keys, many := strconv.Itoa(store.port), strconv.Itoa(b.keys), strconv.Itoa(b.clients)
	t := cpuTable("The library or cellgate alone")
	for _, tree := range trees {
		pythonPath := "PYTHONPATH=" + filepath.Join(tree.dir, "clients", "python", "src")
		for _, row := range []struct {
			name string
			argv []string
		}{
			{"Go", []string{tree.compare, callersName, b.job(ourLibrary, store.port)}},
			{"Python, async", []string{"env", pythonPath, "python3", "-B", python, port, keys, many}},
			{"Python, one thread", []string{"env", pythonPath, "python3", "-B", python, port, keys, "1"}},
			{"Node", []string{"node", node, port, keys, many, tree.dir}},
		} {
			t.add(row.name+", "+tree.name, func(ctx context.Context) (figures, error) {
				return b.ownCost(ctx, row.name, row.argv, nil)
			}, row.name+", "+baseline)
		}
		g, err := b.startGate(ctx, ourGate, tree.gate, cellserver)
		if err != nil {
			return err
		}
		argv := []string{trees[0].compare, callersName, b.job(grpcClient, g.grpcPort)}
		t.add(ourGate+", "+tree.name, func(ctx context.Context) (figures, error) {
			return b.ownCost(ctx, grpcClient, argv, g.process)
		}, ourGate+", "+baseline)
	}
	return b.compare(ctx, t, b.rounds)
}

func (c *checkout) build(ctx context.Context, folder string) error {
	folder = filepath.Join(folder, c.name) + string(filepath.Separator)
	build := exec.CommandContext(ctx, "go", "build", "-o", folder, "./bench/compare", "./cmd/cellgate")
	build.Dir, c.compare, c.gate = c.dir, folder+"compare", folder+"cellgate"
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build in %s: %w\n%s", c.dir, err, output)
	}
	return nil
}

// ownCost measures a turn of a new process of callers. It counts the CPU time of the service or, if that is
// nil, of the callers.
func (b *bench) ownCost(ctx context.Context, name string, argv []string, service *process) (figures, error) {
	c, err := b.launchCallers(name, argv...)
	if err != nil {
		return nil, err
	}
	defer c.kill()
	if service == nil {
		service = c.process
	}
	if _, err := c.callFor(ctx, b.length); err != nil { // so that Node has compiled its code
		return nil, err
	}
	before, beforeErr := cpuTime(service)
	began := time.Now()
	calls, err := c.callFor(ctx, b.length)
	after, afterErr := cpuTime(service)
	return cpuFigures(calls, after-before, time.Since(began)), errors.Join(beforeErr, err, afterErr)
}
