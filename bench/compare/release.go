package main

import (
	"context"
	"errors"
	"flag"
	"path/filepath"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func defineRelease(p *plan, flags *flag.FlagSet) {
	flags.StringVar(&p.checkout, "checkout", "", "a checkout of an earlier release, with its Node package built")
}

// baselineSuffix marks the rows of -checkout.
const baselineSuffix = ", " + baseline

// openCheckouts returns this tree, and then the one of -checkout if there is one.
func (b *bench) openCheckouts(ctx context.Context) ([]*checkout, error) {
	this, err := b.openCheckout(ctx, "")
	if err != nil || b.checkout == "" {
		return []*checkout{this}, err
	}
	earlier, err := b.openCheckout(ctx, b.checkout)
	if err != nil {
		return nil, err
	}
	earlier.suffix = baselineSuffix
	return []*checkout{this, earlier}, nil
}

// release measures the CPU time that each library and cellgate take themselves, beside those of -checkout.
func (b *bench) release(ctx context.Context) error {
	if b.checkout == "" {
		return errors.New("-checkout is required")
	}
	trees, err := b.openCheckouts(ctx)
	if err != nil {
		return err
	}
	store, err := b.start(ctx, cellserver, contender{kind: cellserver})
	if err != nil {
		return err
	}
	t := &table{title: "The library or cellgate alone", columns: []string{cpuColumn, timeColumn}, compared: 1}
	for _, tree := range trees {
		for _, name := range libraries {
			c, err := b.startCallers(tree, job{Interface: name, Call: ruleCall, URL: "redis://" + testenv.Address(store.port)})
			if err == nil {
				_, err = c.callFor(ctx, b.length) // so that Node has compiled its code
			}
			if err != nil {
				return err
			}
			t.add(name+tree.suffix, b.turnOf(c, c.process), name+baselineSuffix)
		}
		binary := filepath.Join(filepath.Dir(tree.goProgram), ourGate)
		if err := tree.build(ctx, binary, "./cmd/cellgate"); err != nil {
			return err
		}
		g, err := b.startGate(ctx, ourGate, binary, cellserver)
		if err != nil {
			return err
		}
		c, err := b.startCallers(trees[0], job{Interface: viaGRPC, URL: testenv.Address(g.grpcPort)})
		if err != nil {
			return err
		}
		t.add(ourGate+tree.suffix, b.turnOf(c, g.process), ourGate+baselineSuffix)
	}
	return b.compare(ctx, t, b.rounds)
}
