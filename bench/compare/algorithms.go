package main

import (
	"context"
	"flag"
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

// admitted is the limit of every algorithm, and so the number of calls on a key.
const admitted = 5

// An algorithm is a row of mode algorithms. No key expires and no token comes back during a run, so every
// reply is known beforehand.
type algorithm struct {
	name    string
	call    string             // HOLDER stands for an ID of 16 bytes that is new with each call
	reply   func(n int) string // how the reply to the nth call on a key begins, counted from 1
	creates []loadgen.Step     // calls that make the key; empty: the first call does
	grows   bool               // the state grows with each call
}

func throttleReply(n int) string {
	return fmt.Sprintf("*5\r\n:0\r\n:%d\r\n:%d\r\n", admitted, admitted-n)
}
func acquireReply(n int) string { return fmt.Sprintf("*4\r\n:0\r\n:%d\r\n:%d\r\n", admitted, n) }
func scheduleReply(int) string  { return "*2\r\n:0\r\n" }
func counterReply(n int) string { return fmt.Sprintf(":%d\r\n", n+1) }

// Windows are a year long, so that hardly any run sees one end.
var algorithms = []algorithm{
	{name: "GCRA", call: "CL.THROTTLE KEY 4 1 3600 1", reply: throttleReply},
	{name: "WINDOW", call: "CL.THROTTLE KEY WINDOW 5 31536000 1", reply: throttleReply},
	{name: "SLIDING", call: "CL.THROTTLE KEY SLIDING 5 31536000 1", reply: throttleReply},
	{name: "LOG", call: "CL.THROTTLE KEY LOG 5 3600 1", reply: throttleReply, grows: true},
	{name: "permits", call: "CL.ACQUIRE KEY 5 3600000 HOLDER", reply: acquireReply, grows: true},
	// One call an hour, and a wait of up to four: five calls are booked.
	{name: "CL.SCHEDULE", call: "CL.SCHEDULE KEY 0 1 3600 1 14400000", reply: scheduleReply},
	{name: "INCR", call: "INCR KEY", reply: counterReply,
		creates: []loadgen.Step{step("INCR KEY", ":1\r\n"), step("EXPIRE KEY 3600", ":1\r\n")}},
}

// steps returns the first calls on a key.
func (a algorithm) steps(calls int) (steps []loadgen.Step) {
	for n := 1; n <= calls; n++ {
		steps = append(steps, step(strings.Replace(a.call, "HOLDER", fmt.Sprintf("holder:%09d", n), 1), a.reply(n)))
	}
	return steps
}

// filling returns the calls that bring a key to its full size. A state that grows does so on all keys in
// turn, which leaves the most outgrown memory behind.
func (a algorithm) filling() []loadgen.Step {
	switch {
	case a.grows:
		return a.steps(admitted)
	case a.creates != nil:
		return a.creates
	}
	return a.steps(1)
}

func defineAlgorithms(p *plan, flags *flag.FlagSet) {
	p.memoryCalls = 5_000_000
	defineCount(flags, &p.memoryCalls, "memory-calls", "calls that fill a server to measure its memory")
}

// algorithms measures the CPU time and the memory of each algorithm. Each turn has a new server.
func (b *bench) algorithms(ctx context.Context) error {
	cpu := &table{title: "An admitted call", columns: []string{cpuColumn}}
	memory := &table{title: "Memory", columns: []string{bytesColumn}}
	for _, a := range algorithms {
		cpu.add(a.name, func(ctx context.Context) (figures, error) {
			s, err := b.start(ctx, cellserver, contender{kind: cellserver})
			if err != nil {
				return nil, err
			}
			defer s.remove()
			keys := firstKeys(b.keys)
			if err := b.prepare(ctx, s, onKeys(keys, a.creates...)); err != nil {
				return nil, err
			}
			return b.costOfSteps(ctx, s, admitted*b.keys, onKeys(keys, a.steps(admitted)...))
		})
		memory.add(a.name, b.growth(contender{kind: cellserver}, max(1, b.memoryCalls/len(a.filling())), nil, a.filling()))
	}
	if err := b.compare(ctx, cpu, b.rounds); err != nil {
		return err
	}
	return b.compare(ctx, memory, 1) // other activity on the machine hardly changes these figures
}
