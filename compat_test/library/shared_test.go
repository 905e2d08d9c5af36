package library_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// A reservationFile is clients/testdata/reservations.json, which explains its fields.
type reservationFile struct {
	About      []string
	TimeoutMs  int      `json:"timeout_ms"`
	PolicyFile []string `json:"policy_file"`
	Scenarios  []reservationScenario
}

type reservationScenario struct {
	About, ACL        string
	TimeoutMs         int `json:"timeout_ms"`
	Cluster           bool
	NoURL             bool `json:"no_url"`
	AlsoWithoutFaults bool `json:"also_without_faults"`
	Steps             []reservationStep
}

type reservationStep struct {
	Remove, Lost, Logged         string
	TimeoutMs                    int `json:"timeout_ms"`
	Check, Wait, Reserve, Charge []sharedLimit
	Key, As, Outcome, Source     string
	Add, Settle                  string
	Cost                         json.RawMessage
	Fails                        bool
	Tokens                       int64
	ID                           string
	Close, Restart               bool
	Network                      string
	Redis                        []any
	Used, Dropped                map[string]int64
}

type sharedLimit struct {
	Name, Rule, Policy, Key, Fallback string
	Fail                              limiter.FailureMode
	Cost                              *int64
}

// The Python and Node packages pass the same scenarios.
func TestLimiterSharedReservations(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	data, err := os.Open("../../clients/testdata/reservations.json")
	if err != nil {
		t.Fatal(err)
	}
	defer data.Close()
	var file reservationFile
	decoder := json.NewDecoder(data)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&file); err != nil || len(file.Scenarios) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, scenario := range file.Scenarios {
		t.Run(scenario.About, func(t *testing.T) { runReservations(t, &file, scenario) })
		if scenario.AlsoWithoutFaults {
			calm := scenario
			calm.Steps = slices.DeleteFunc(slices.Clone(calm.Steps), func(s reservationStep) bool { return s.Network != "" || s.Restart })
			t.Run(calm.About+", without faults", func(t *testing.T) { runReservations(t, &file, calm) })
		}
	}
}

// A reservationRun is one scenario under way.
type reservationRun struct {
	t            testing.TB
	policyFile   string
	policies     []string
	node         *harness.StoreNode
	network      *faultyNetwork
	limiter      *harness.WatchedLimiter
	reservations map[string]*limiter.Reservation
	dropped      map[string]int64 // as the steps have announced it
}

func runReservations(t *testing.T, file *reservationFile, scenario reservationScenario) {
	t.Parallel()
	r := &reservationRun{t: t, reservations: map[string]*limiter.Reservation{}, dropped: map[string]int64{}}
	config := limiter.Config{Timeout: time.Duration(cmp.Or(scenario.TimeoutMs, file.TimeoutMs)) * time.Millisecond}
	if !slices.ContainsFunc(scenario.Steps, func(s reservationStep) bool { return s.Network != "" }) {
		config.Timeout = harness.Patience // nothing is meant to time out, however busy the machine is
	}
	if !scenario.NoURL {
		config.URL = r.startStore(file.PolicyFile, scenario)
	}
	r.limiter = harness.OpenLimiter(t, config)
	for i, step := range scenario.Steps {
		if err := r.do(step); err != nil {
			t.Fatalf("step %d: %v", i+1, err)
		}
	}
	r.limiter.Close()
	if got := r.limiter.DroppedByName(); !maps.Equal(got, r.dropped) {
		t.Errorf("dropped %v, want %v", got, r.dropped)
	}
}

func (r *reservationRun) startStore(policies []string, scenario reservationScenario) (url string) {
	t, directory := r.t, r.t.TempDir()
	path := filepath.Join(directory, "policies.conf")
	harness.WriteText(t, path, strings.Join(policies, "\n")+"\n")
	r.policyFile, r.policies = path, policies
	arguments := []string{"--policy-file", path, "--dir", directory, "--appendonly", "yes", "--appendfsync", "always"}
	if scenario.Cluster {
		r.node = harness.StartClusterNode(t, testenv.FreePort(t), arguments...)
		r.node.Await(t, "OK", "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
		r.node.Await(t, "0", "EXISTS", "any")
		return r.node.URL()
	}
	r.node = harness.StartStoreNode(t, testenv.FreePort(t), arguments...)
	r.network = startFaultyNetwork(t, r.node.Address)
	if scenario.ACL == "" {
		return "redis://" + r.network.address
	}
	return strings.Replace(harness.Store{r.node}.AddUser(t, scenario.ACL), r.node.Address, r.network.address, 1)
}

func (r *reservationRun) setPolicies(policies []string) {
	r.policies = policies
	harness.WriteText(r.t, r.policyFile, strings.Join(policies, "\n")+"\n")
	r.node.Do(r.t, "CL.POLICY", "LOAD")
}

func (r *reservationRun) decide(step reservationStep) limiter.Decision {
	l, ctx, key := r.limiter, r.t.Context(), cmp.Or(step.Key, "alice")
	var limits []limiter.LimitOrPolicy
	for _, lim := range slices.Concat(step.Check, step.Reserve, step.Charge) {
		limits = append(limits, lim.resolve(r.t, key))
	}
	switch {
	case step.Check != nil:
		return l.Decide(ctx, key, limits...)
	case step.Reserve != nil:
		r.reservations[step.As] = l.Reserve(ctx, key, limits...)
		return r.reservations[step.As].Decision
	case step.Charge != nil:
		return r.charge(key, limits[0], step)
	}
	var rules []limiter.Limit
	for _, lim := range step.Wait {
		rules = append(rules, lim.resolve(r.t, key).(limiter.Limit))
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(time.Duration(step.TimeoutMs)*time.Millisecond, time.Hour))
	defer cancel()
	return l.Wait(ctx, rules...)
}

func (r *reservationRun) do(step reservationStep) error {
	t, l := r.t, r.limiter
	if step.Fails { // which TestCostsGoToTheirLimits wants reported as dropped
		defer func() { r.dropped = l.DroppedByName() }()
	}
	switch {
	case step.Check != nil || step.Wait != nil || step.Reserve != nil || step.Charge != nil:
		return step.compare(r.decide(step))
	case step.Remove != "":
		r.setPolicies(slices.DeleteFunc(slices.Clone(r.policies), func(line string) bool { return strings.HasPrefix(line, step.Remove+" ") }))
	case step.Lost != "":
		select {
		case <-r.reservations[step.Lost].Lost():
		case <-time.After(harness.Patience):
			return errors.New("the place is not lost")
		}
	case step.Logged != "":
		harness.Eventually(t, step.Logged, harness.Patience, func() bool { return strings.Count(l.Logged(), step.Logged) == 1 })
	case step.Add != "":
		return step.report(r.reservations[step.Add].Add)
	case step.Settle != "":
		if err := step.report(r.reservations[step.Settle].Set); err != nil || step.Fails {
			return err
		}
		_ = r.reservations[step.Settle].Settle() // the steps used and dropped show what became of it
	case step.Close:
		l.Close()
	case step.Network != "":
		if r.network.set(step.Network); step.Network == "up" {
			l.AwaitStore(t)
		}
	case step.Restart:
		r.node.Kill()
		r.node.Start(t)
		l.AwaitStore(t)
	case step.Redis != nil:
		r.node.Do(t, step.Redis...)
	case step.Used != nil:
		for what, want := range step.Used {
			harness.Eventually(t, fmt.Sprint(what, " has used ", want), harness.Patience, func() bool { return r.node.Used(t, what) == want })
		}
	case step.Dropped != nil:
		maps.Copy(r.dropped, step.Dropped)
		harness.Eventually(t, fmt.Sprint("dropped ", r.dropped), harness.Patience, func() bool { return maps.Equal(l.DroppedByName(), r.dropped) })
	default:
		t.Fatal("a step does nothing")
	}
	return nil
}

func (r *reservationRun) charge(key string, limit limiter.LimitOrPolicy, step reservationStep) limiter.Decision {
	l, ctx := r.limiter, r.t.Context()
	if step.ID != "" {
		return l.ChargeOnce(ctx, key, limit, step.Tokens, step.ID)
	}
	lim, isLimit := limit.(limiter.Limit)
	switch lim.Cost = max(step.Tokens, -step.Tokens); {
	case !isLimit:
		return l.Charge(ctx, key, limit.(limiter.Policy), step.Tokens)
	case step.Tokens < 0:
		return l.Credit(ctx, lim)
	}
	return l.Debit(ctx, lim)
}

func (s sharedLimit) resolve(t testing.TB, key string) limiter.LimitOrPolicy {
	parse := func(text string) limiter.Limit {
		if count, ok := strings.CutSuffix(text, " concurrent"); ok {
			places, _ := strconv.ParseInt(count, 10, 64)
			return limiter.Limit{Algorithm: limiter.Concurrency, Count: places}
		}
		lim, err := limiter.ParseRule(text)
		if err != nil {
			t.Fatal(err)
		}
		return lim
	}
	cost := *cmp.Or(s.Cost, new(int64))
	free := s.Cost != nil && cost == 0
	if s.Policy == "" {
		lim := parse(s.Rule)
		lim.Name, lim.Key, lim.Cost, lim.Free, lim.OnFailure = s.Name, cmp.Or(s.Key, key), cost, free, s.Fail
		return lim
	}
	policy := limiter.Policy{Key: s.Key, Cost: cost, Free: free, OnFailure: s.Fail}
	if policy.Name, policy.Plan, _ = strings.Cut(s.Policy, ":"); s.Fallback == "open" {
		policy.OnFailure = limiter.FailOpen
	} else if s.Fallback != "" {
		policy.Fallback = []limiter.Limit{parse(s.Fallback)}
	}
	return policy
}

func (s reservationStep) compare(d limiter.Decision) error {
	outcome, _, _ := strings.Cut(policyOutcome(d), " ")
	if outcome != cmp.Or(s.Outcome, "allowed") || s.Source != "" && d.Source.String() != s.Source {
		return fmt.Errorf("the call is %s, with the error %v", policyOutcome(d), d.Err)
	}
	return nil
}

// report passes on the step's cost. Go takes one number at a time, so a step that is to fail gives all
// its names the same.
func (s reservationStep) report(to func(int64, ...string) error) (err error) {
	var bare int64
	var named map[string]int64
	if json.Unmarshal(s.Cost, &bare) == nil {
		err = to(bare)
	} else if json.Unmarshal(s.Cost, &named) == nil && s.Fails {
		err = to(0, slices.Collect(maps.Keys(named))...)
	} else {
		for name, tokens := range named {
			err = cmp.Or(err, to(tokens, name))
		}
	}
	if (err != nil) != s.Fails {
		return fmt.Errorf("the error is %v", err)
	}
	return nil
}
