package main

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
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
	allowedReply  = "*4\r\n:0\r\n"
)

var assignPlan = step{[]string{"CL.ASSIGN", anyKey, "PLAN", "pro"}, "+OK\r\n"}

// A policyRow is a way to decide by two limits, with a server of its own.
type policyRow struct {
	name     string
	policies int32 // in its file; 0: it has none
	onRedis  bool
	assign   step // no words: the caller knows the limits
	call     []string

	trial   trial
	stepper *stepper
	costs   []cost
}

func policyRows() []*policyRow {
	check, key := []string{"CL.CHECK", anyKey, anyPolicy, "1"}, "cl:{"+anyKey+"}"
	month := gcra.Calendar{Period: gcra.Month}
	monthEnd := strconv.FormatInt(month.End(time.Now().UnixNano())/int64(time.Millisecond), 10)
	bucket, window := key+":api:hour:1/1h", key+":api:month:w/month"
	return []*policyRow{
		{name: "CL.CHECK, 10 policies", policies: 10, assign: assignPlan, call: check},
		{name: "CL.CHECK, 1,000 policies", policies: 1000, assign: assignPlan, call: check},
		{name: "CL.MTHROTTLE", call: strings.Fields("CL.MTHROTTLE " + bucket + " 999 1 3600 1 " + window + " WINDOW 10000 MONTH 1")},
		{name: "a script on Redis", onRedis: true, assign: step{[]string{"SET", key, "pro"}, "+OK\r\n"},
			call: []string{"3", key, bucket, window, "1", monthEnd}},
	}
}

// measurePolicies measures the CPU time of CL.CHECK, and the memory of assignments.
func measurePolicies(ctx context.Context, b bench) (string, error) {
	if err := pinProcess(b.clientCores); err != nil {
		return "", err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	bytesEach, err := b.measurePlans(ctx)
	if err != nil {
		return "", err
	}
	rows := policyRows()
	for _, row := range rows {
		if row.trial.server, err = b.startWithPolicies(ctx, row.policies, row.onRedis); err != nil {
			return "", err
		}
		defer row.trial.server.stop()
		if err := row.fill(ctx, b.keys); err != nil {
			return "", fmt.Errorf("%s: %w", row.name, err)
		}
	}
	for round := range b.rounds {
		fmt.Fprintf(b.progress, "round %d of %d\n", round+1, b.rounds)
		for i := range rows {
			row := rows[(round+i)%len(rows)]
			c, err := row.trial.costOf(ctx, row.stepper, []step{{row.call, allowedReply}})
			if err != nil {
				return "", fmt.Errorf("%s: %w", row.name, err)
			}
			row.costs = append(row.costs, c)
		}
	}
	return formatPolicies(b, rows, bytesEach), nil
}

func (b bench) startWithPolicies(ctx context.Context, policies int32, onRedis bool) (*server, error) {
	all := contenders(b.plan, b.binary, "")
	c := all[0]
	if onRedis {
		c = all[1]
	} else if policies > 0 {
		var lines []byte
		for i := range policies {
			lines = fmt.Appendf(lines, "policy%04[1]d hour 1/1h burst 1000\npolicy%04[1]d month 10000/month\n"+
				"policy%04[1]d:pro hour 2/1h burst 2000\npolicy%04[1]d:pro month 50000/month\n", i)
		}
		path := filepath.Join(b.folder, fmt.Sprintf("policies-%d.conf", policies))
		if err := os.WriteFile(path, lines, 0o644); err != nil {
			return nil, err
		}
		c.argv = append(c.argv, "--policy-file", path)
	}
	return startServer(ctx, c, b.serverCores, b.folder)
}

// fill assigns the plans and creates the counters.
func (r *policyRow) fill(ctx context.Context, keys int) (err error) {
	s := r.trial.server
	if r.onRedis {
		sha, err := s.call(ctx, "SCRIPT", "LOAD", policyScript)
		if err != nil {
			return err
		}
		r.call, keys = append([]string{"EVALSHA", sha}, r.call...), max(1, keys/redisMemoryShare)
	}
	if r.stepper, err = newStepper(ctx, s, keys); err != nil {
		return err
	}
	if r.assign.words != nil {
		some := *r.stepper
		some.keys = nil
		// Runs of a thousand identities give every policy its share of plans.
		for _, key := range r.stepper.keys {
			if key/1000%assignedShare == 0 {
				some.keys = append(some.keys, key)
			}
		}
		if err := some.run(r.assign); err != nil {
			return err
		}
	}
	r.stepper.policies = r.policies
	_, err = r.trial.costOf(ctx, r.stepper, []step{{r.call, allowedReply}})
	return err
}

// measurePlans returns by how many bytes a server's resident memory grows for each identity with a plan.
func (b bench) measurePlans(ctx context.Context) (bytesEach float64, err error) {
	s, err := b.startWithPolicies(ctx, 1, false)
	if err != nil {
		return 0, err
	}
	defer s.stop()
	b.algorithms.memoryCalls = b.keys
	sample, err := trial{algorithm: algorithm{creates: []step{assignPlan}}, server: s}.measureMemory(ctx, b)
	return sample.bytesPerKey, err
}

func formatPolicies(b bench, rows []*policyRow, bytesEach float64) string {
	var text strings.Builder
	writeHead(&text, b.setting, "Policies")
	fmt.Fprintf(&text, "\n## CPU per call with two limits, %d clients at depth %d; median [range] of %d rounds\n\n",
		algorithmsLoad.clients, algorithmsLoad.depth, b.rounds)
	text.WriteString("| call | identities | µs | ratio of the first row to it |\n| --- | ---: | ---: | ---: |\n")
	micros := func(c cost) float64 { return c.cpuMicros }
	for _, row := range rows {
		fmt.Fprintf(&text, "| %s | %d | %v | %v |\n",
			row.name, len(row.stepper.keys), spreadOver(row.costs, micros), ratioOf(rows[0].costs, row.costs, micros))
	}
	fmt.Fprintf(&text, "\nThe target for the ratio to CL.MTHROTTLE is 1.5. An identity of %d bytes with a plan takes %.1f bytes; the target is 80.\n",
		len(anyKey), bytesEach)
	return text.String()
}
