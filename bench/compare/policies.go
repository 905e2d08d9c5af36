package main

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

//go:embed policy.lua
var policyScript string

const (
	// anyPolicy stands for the policy in a step.
	anyPolicy = "policy0000"
	// assignedShare says that one identity in so many has a plan.
	assignedShare = 10
	// openTickets is how many reservations are open at once.
	openTickets = 100_000
	// settledFor is short, so that tickets expire as fast as they come, as they do in a running server.
	settledFor   = 5 * time.Second
	allowedReply = "*4\r\n:0\r\n"
)

func assigning(words ...string) step {
	return step{append([]string{"CL.ASSIGN", anyKey}, words...), "+OK\r\n"}
}

var assignPlan, assignCycle = assigning("PLAN", "pro"), assigning("CYCLE", "15")

// reserving returns a reservation of 2 tokens in each triple, and its settlement at 1.
func reserving(ticket string, callersAndLimits ...string) (reserve, settle step) {
	reserve = step{[]string{"CL.RESERVE", ticket, "86400000"}, allowedReply}
	settle = step{[]string{"CL.SETTLE", ticket, fmt.Sprint(settledFor.Milliseconds()), "0"}, allowedReply}
	for pair := range slices.Chunk(callersAndLimits, 2) {
		reserve.words, settle.words = append(reserve.words, pair[0], pair[1], "2"), append(settle.words, pair[0], pair[1], "1")
	}
	return reserve, settle
}

// A policyRow is a way to decide by two limits, with a server of its own.
type policyRow struct {
	name     string
	policies int32  // in its file; 0: it has none
	on       string // the contender; "": cellserver
	assigns  []step // none: the caller knows the limits
	call     []string
	settles  bool // the call is a reservation's triples, and the cost is that with its settlement

	trial   trial
	stepper *stepper
	costs   []cost
}

func policyRows(hasBaseline bool) []*policyRow {
	check, key := []string{"CL.CHECK", anyKey, anyPolicy, "1"}, "cl:{"+anyKey+"}"
	month := gcra.Calendar{Period: gcra.Month}
	monthEnd := strconv.FormatInt(month.End(time.Now().UnixNano())/int64(time.Millisecond), 10)
	bucket, window := key+":onepolicy0:hour:1/1h", key+":onepolicy0:month:w/month" // as long as CL.CHECK's
	rows := []*policyRow{
		{name: "CL.CHECK, 10 policies", policies: 10, assigns: []step{assignPlan}, call: check},
		{name: "CL.CHECK, 1,000 policies", policies: 1000, assigns: []step{assignPlan}, call: check},
		{name: "CL.CHECK, 10 policies, plans with a billing day", policies: 10, assigns: []step{assignPlan, assignCycle}, call: check},
		{name: "CL.MCHECK, one caller", policies: 10, assigns: []step{assignPlan}, call: append([]string{"CL.MCHECK"}, check[1:]...)},
		{name: "CL.RESERVE and CL.SETTLE together", policies: 10, assigns: []step{assignPlan}, call: check[1:3], settles: true},
		{name: "CL.MTHROTTLE", call: strings.Fields("CL.MTHROTTLE " + bucket + " 999 1 3600 1 " + window + " WINDOW 10000 MONTH 1")},
		{name: "CL.THROTTLE, one bucket", call: strings.Fields("CL.THROTTLE " + anyKey + " 999 1 3600 1")},
		{name: "a script on Redis", on: redisLua, assigns: []step{{[]string{"SET", key, "pro"}, "+OK\r\n"}},
			call: []string{"3", key, bucket, window, "1", monthEnd}},
	}
	if hasBaseline {
		rows = append(rows, &policyRow{name: "CL.CHECK, 10 policies, baseline", on: earlier, policies: 10, assigns: []step{assignPlan}, call: check})
	}
	return rows
}

// measurePolicies measures the CPU time of CL.CHECK and its kin, the memory of assignments and tickets, and latency beside CL.SCAN.
func measurePolicies(ctx context.Context, b bench) (string, error) {
	if err := pinProcess(b.clientCores); err != nil {
		return "", err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	memory, err := b.measurePlans(ctx)
	if err != nil {
		return "", err
	}
	tickets, err := b.measureTickets(ctx)
	if err != nil {
		return "", err
	}
	rows := policyRows(b.baseline != "")
	for _, row := range rows {
		if row.trial.server, err = b.startWithPolicies(ctx, row.policies, row.on); err != nil {
			return "", err
		}
		defer row.trial.server.kill()
		if err := row.fill(ctx, b.keys); err != nil {
			return "", fmt.Errorf("%s: %w", row.name, err)
		}
	}
	for round := range b.rounds {
		fmt.Fprintf(b.progress, "round %d of %d\n", round+1, b.rounds)
		for i := range rows {
			row := rows[(round+i)%len(rows)]
			c, err := row.cost(ctx)
			if err != nil {
				return "", fmt.Errorf("%s: %w", row.name, err)
			}
			row.costs = append(row.costs, c)
		}
	}
	for _, row := range rows[1:] { // idle servers sweep their keys on the same core
		row.trial.server.kill()
	}
	scans, err := b.measureScans(ctx, rows[0].trial.server)
	return formatPolicies(b, rows) + memory + tickets + scans, err
}

func (b bench) startWithPolicies(ctx context.Context, policies int32, on string) (*server, error) {
	all := contenders(b.plan, b.binary, "")
	c := all[slices.IndexFunc(all, func(c contender) bool { return c.name == cmp.Or(on, cellserver) })]
	if policies > 0 {
		var lines []byte
		for i := range policies {
			lines = fmt.Appendf(lines, "policy%04[1]d hour 1/1h burst 1000\npolicy%04[1]d month 10000/month\n"+
				"policy%04[1]d:pro hour 2/1h burst 2000\npolicy%04[1]d:pro month 50000/month\n", i)
		}
		path := filepath.Join(b.folder, fmt.Sprintf("policies-%d.conf", policies))
		if err := os.WriteFile(path, lines, 0o644); err != nil {
			return nil, err
		}
		c.argv = append(c.argv, "--policy-file", path, "--loglevel", "warning") // or else each assignment is logged
	}
	return startServer(ctx, c, b.serverCores, b.folder)
}

// fill assigns the plans and creates the counters.
func (r *policyRow) fill(ctx context.Context, keys int) (err error) {
	s := r.trial.server
	if r.on == redisLua {
		sha, err := s.call(ctx, "SCRIPT", "LOAD", policyScript)
		if err != nil {
			return err
		}
		r.call, keys = append([]string{"EVALSHA", sha}, r.call...), max(1, keys/redisMemoryShare)
	}
	if r.stepper, err = newStepper(ctx, s, keys); err != nil {
		return err
	}
	if r.assigns != nil {
		some := *r.stepper
		some.keys = nil
		// Runs of a thousand identities give every policy its share of plans.
		for _, key := range r.stepper.keys {
			if key/1000%assignedShare == 0 {
				some.keys = append(some.keys, key)
			}
		}
		if err := some.run(r.assigns...); err != nil {
			return err
		}
	}
	r.stepper.policies = r.policies
	_, err = r.cost(ctx)
	return err
}

// cost makes one call for each identity.
func (r *policyRow) cost(ctx context.Context) (cost, error) {
	if r.call[0] == "CL.THROTTLE" {
		return r.trial.costOf(ctx, r.stepper, []step{{r.call, "*5\r\n:0\r\n"}})
	}
	if !r.settles {
		return r.trial.costOf(ctx, r.stepper, []step{{r.call, allowedReply}})
	}
	r.stepper.atOnce = openTickets
	reserve, settle := reserving(fmt.Sprintf("%022d", time.Now().UnixNano()), r.call...)
	c, err := r.trial.costOf(ctx, r.stepper, []step{reserve, settle})
	c.cpuMicros *= 2
	// Sweeping the last tickets would disturb the next row, whose server has the same core.
	return c, cmp.Or(err, sleep(ctx, settledFor+2*time.Second))
}

// measurePlans reports by how many bytes a server's resident memory grows for each identity with a plan.
func (b bench) measurePlans(ctx context.Context) (string, error) {
	text := fmt.Sprintf("\n## Memory of an identity of %d bytes\n\n| assignments | bytes | target |\n| --- | ---: | ---: |\n", len(anyKey))
	for _, row := range []struct {
		name, target string
		steps        []step
	}{
		{"a plan", "80", []step{assignPlan}},
		{"a plan and a billing day", "90", []step{assignPlan, assignCycle}},
		{"a plan and a billing day in Europe/Berlin", "", []step{assignPlan, assigning("CYCLE", "15@Europe/Berlin")}},
	} {
		s, err := b.startWithPolicies(ctx, 1, "")
		if err != nil {
			return "", err
		}
		b.algorithms.memoryCalls = b.keys * len(row.steps)
		sample, err := trial{algorithm: algorithm{creates: row.steps}, server: s}.measureMemory(ctx, b)
		if s.kill(); err != nil {
			return "", err
		}
		text += fmt.Sprintf("| %s | %.1f | %s |\n", row.name, sample.bytesPerKey, row.target)
	}
	return text, nil
}

// measureTickets reports by how many bytes a server's resident memory grows for each ticket. The
// counters exist beforehand.
func (b bench) measureTickets(ctx context.Context) (string, error) {
	text := "\n## Memory of a ticket\n\n| ticket | bytes | target |\n| --- | ---: | ---: |\n"
	reserve, settle := reserving(strings.Repeat("t", 36), anyKey, anyPolicy)
	settle.words[2] = "3600000"
	for _, row := range []struct {
		name, target string
		step         step
	}{{"settled", "48", settle}, {"open, with two limits", "160", reserve}} {
		s, err := b.startWithPolicies(ctx, 1, "")
		if err != nil {
			return "", err
		}
		defer s.kill()
		counters := policyRow{policies: 1, call: []string{"CL.CHECK", anyKey, anyPolicy, "1"}, trial: trial{server: s}}
		if err := counters.fill(ctx, b.keys); err != nil {
			return "", err
		}
		b.algorithms.memoryCalls = b.keys
		sample, err := trial{algorithm: algorithm{creates: []step{row.step}}, server: s}.measureMemory(ctx, b)
		if s.kill(); err != nil {
			return "", err
		}
		text += fmt.Sprintf("| %s | %.1f | %s |\n", row.name, sample.bytesPerKey, row.target)
	}
	return text, nil
}

func formatPolicies(b bench, rows []*policyRow) string {
	var text strings.Builder
	writeHead(&text, b.setting, "Policies")
	fmt.Fprintf(&text, "\n## CPU per call with two limits, %d clients at depth %d; median [range] of %d rounds\n\n",
		algorithmsLoad.clients, algorithmsLoad.depth, b.rounds)
	text.WriteString("| call | identities | µs | ratio to the first row |\n| --- | ---: | ---: | ---: |\n")
	micros := func(c cost) float64 { return c.cpuMicros }
	for _, row := range rows {
		fmt.Fprintf(&text, "| %s | %d | %v | %v |\n",
			row.name, len(row.stepper.keys), spreadOver(row.costs, micros), ratioOf(row.costs, rows[0].costs, micros))
	}
	text.WriteString("\nThe targets are 1.15 for 1,000 policies, 1.2 for CL.MCHECK, and 3 for a reservation with its settlement.\n" +
		"CL.CHECK may take 1.35 times as long as CL.MTHROTTLE, which is 0.74 here, and twice as long as CL.THROTTLE, which is 0.5.\n")
	return text.String()
}
