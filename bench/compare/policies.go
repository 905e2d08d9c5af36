package main

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/gcra"
)

//go:embed policy.lua
var policyScript string

const (
	// anyPolicy spreads the callers over ten policies.
	anyPolicy = "policy000" + loadgen.LastDigit
	// assignedShare says that one caller in so many has a plan.
	assignedShare = 10
	// redisShare says that Redis gets one caller in so many, because its script is slow.
	redisShare = 10
	// openTickets is how many reservations are open at once.
	openTickets = 100_000
	// settledFor is short, so that tickets expire as fast as they come, as they do in a running server.
	settledFor = 5 * time.Second

	reservingOnBaseline = "CL.RESERVE and CL.SETTLE on the baseline"

	okReply, allowedReply = "+OK\r\n", "*4\r\n:0\r\n"
)

var (
	assignPlan  = step("CL.ASSIGN KEY PLAN pro", okReply)
	checkPolicy = step("CL.CHECK KEY "+anyPolicy+" 1", allowedReply)
)

// withPolicies returns a contender with so many policies, each of which has a bucket, a month and a plan.
func withPolicies(kind string, policies int) contender {
	c := contender{kind: kind, options: []string{"--loglevel", "warning"}} // or else each assignment is logged
	for i := range policies {
		c.policies += fmt.Sprintf("policy%04[1]d hour 1/1h burst 1000\npolicy%04[1]d month 10000/month\n"+
			"policy%04[1]d:pro hour 2/1h burst 2000\npolicy%04[1]d:pro month 50000/month\n", i)
	}
	return c
}

// reserving returns a reservation of 2 tokens, and its settlement at 1, which is remembered for a time.
func reserving(ticket, policy string, remembered time.Duration) []loadgen.Step {
	return []loadgen.Step{
		step(fmt.Sprintf("CL.RESERVE %s 86400000 KEY %s 2", ticket, policy), allowedReply),
		step(fmt.Sprintf("CL.SETTLE %s %d 0 KEY %s 1", ticket, remembered.Milliseconds(), policy), allowedReply),
	}
}

// A policyRow is a way to decide on a caller's limits, with a server of its own.
type policyRow struct {
	name string
	contender
	assigns []loadgen.Step // none: the call states the limits
	call    loadgen.Step   // without words: a reservation and its settlement
	beside  []string
}

func (b *bench) policyRows() []policyRow {
	const key = "cl:{KEY}"
	const bucket, window = key + ":onepolicy0:hour:1/1h", key + ":onepolicy0:month:w/month" // as long as CL.CHECK's
	month := gcra.Calendar{Period: gcra.Month}
	monthEnd := month.End(time.Now().UnixNano()) / int64(time.Millisecond)
	ours, bare, plan := withPolicies(cellserver, 10), contender{kind: cellserver}, []loadgen.Step{assignPlan}
	rows := []policyRow{
		{"CL.CHECK", ours, plan, checkPolicy, []string{"CL.MTHROTTLE", "CL.THROTTLE", "a script on Redis", baseline}},
		{"CL.MCHECK", ours, plan, step("CL.MCHECK KEY "+anyPolicy+" 1", allowedReply), []string{"CL.CHECK"}},
		{"CL.RESERVE and CL.SETTLE", ours, plan, loadgen.Step{}, []string{"CL.CHECK", reservingOnBaseline}},
		{"CL.MTHROTTLE", bare, nil, step("CL.MTHROTTLE "+bucket+" 999 1 3600 1 "+window+" WINDOW 10000 MONTH 1", allowedReply), nil},
		{"CL.THROTTLE", bare, nil, step("CL.THROTTLE KEY 999 1 3600 1", "*5\r\n:0\r\n"), nil},
		{"a script on Redis", contender{kind: plainRedis}, []loadgen.Step{step("SET "+key+" pro", okReply)},
			step(fmt.Sprintf("3 %s %s %s 1 %d", key, bucket, window, monthEnd), allowedReply), nil},
	}
	if b.baseline != "" {
		rows = append(rows, policyRow{baseline, withPolicies(baseline, 10), plan, checkPolicy, nil},
			policyRow{reservingOnBaseline, withPolicies(baseline, 10), plan, loadgen.Step{}, nil})
	}
	return rows
}

// policies measures the memory of assignments and tickets, and the CPU time of CL.CHECK and its kin.
func (b *bench) policies(ctx context.Context) error {
	if err := b.compare(ctx, b.policyMemory(), 1); err != nil {
		return err
	}
	t := &table{title: "A call for each caller", columns: []string{cpuColumn}, compared: 1}
	for _, r := range b.policyRows() {
		fmt.Fprintf(b.progress, "starting and filling %s\n", r.name)
		turn, err := b.startPolicyRow(ctx, r)
		if err == nil {
			_, err = turn(ctx) // creates the counters
		}
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		t.add(r.name, turn, r.beside...)
	}
	return b.compare(ctx, t, b.rounds)
}

// startPolicyRow starts the row's server and assigns the plans. It returns a turn, which makes one call for each caller.
func (b *bench) startPolicyRow(ctx context.Context, r policyRow) (func(context.Context) (figures, error), error) {
	s, err := b.start(ctx, r.name, r.contender)
	if err != nil {
		return nil, err
	}
	callers := firstKeys(b.keys)
	if r.kind == plainRedis {
		sha, err := s.call(ctx, "SCRIPT", "LOAD", policyScript)
		if err != nil {
			return nil, err
		}
		r.call.Words, callers = append([]string{"EVALSHA", sha}, r.call.Words...), firstKeys(max(1, b.keys/redisShare))
	}
	// Runs of a thousand callers give every policy its share of plans.
	assigned := slices.DeleteFunc(slices.Clone(callers), func(key uint32) bool { return key/1000%assignedShare != 0 })
	turn := func(ctx context.Context) (figures, error) {
		if r.call.Words != nil {
			return b.costOfSteps(ctx, s, len(callers), onKeys(callers, r.call))
		}
		var steps []loadgen.Step
		ticket := fmt.Sprintf("%022d", time.Now().UnixNano())
		for some := range slices.Chunk(shuffled(callers), openTickets) {
			steps = append(steps, onKeys(some, reserving(ticket, anyPolicy, settledFor)...)...)
		}
		f, err := b.costOfSteps(ctx, s, len(callers), steps)
		// Sweeping the last tickets would disturb the next row, whose server has the same core.
		return f, cmp.Or(err, sleep(ctx, settledFor+2*time.Second))
	}
	return turn, b.prepare(ctx, s, onKeys(assigned, r.assigns...))
}

// policyMemory returns the table of what an assignment or a ticket adds for each caller.
func (b *bench) policyMemory() *table {
	t, c := &table{title: "Memory", columns: []string{bytesColumn}}, withPolicies(cellserver, 1)
	t.add("a plan", b.growth(c, b.keys, nil, []loadgen.Step{assignPlan}))
	for _, day := range []string{"15", "15@Europe/Berlin"} {
		t.add("a plan and CYCLE "+day, b.growth(c, b.keys, nil, []loadgen.Step{assignPlan, step("CL.ASSIGN KEY CYCLE "+day, okReply)}))
	}
	counters := []loadgen.Step{step("CL.CHECK KEY policy0000 1", allowedReply)}
	ticket := reserving(strings.Repeat("t", 36), "policy0000", time.Hour)
	t.add("an open ticket with two limits", b.growth(c, b.keys, counters, ticket[:1]))
	t.add("a settled ticket", b.growth(c, b.keys, counters, ticket[1:]))
	return t
}
