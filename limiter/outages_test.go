package limiter

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter/internal/outbox"
)

// An outageFile is clients/testdata/outages.json, which explains its fields.
type outageFile struct {
	About     []string
	NowMs     int64 `json:"now_ms"`
	SlackMs   int64 `json:"slack_ms"`
	Limits    map[string]struct{ Name, Rule, Fail, Policy, Fallback string }
	Replies   map[string][]any
	Scenarios []struct {
		About      string
		LocalShare float64 `json:"local_share"`
		LoginError string  `json:"login_error"`
		Steps      []outageStep
	}
}

type outageStep struct {
	Store, Reply, Error           string
	ErrorFor                      string `json:"error_for"`
	LoginError                    string `json:"login_error"`
	ErrorText                     string `json:"error_text"`
	Nobody                        map[string]string
	NoTickets                     bool  `json:"no_tickets"`
	AdvanceMs                     int64 `json:"advance_ms"`
	Check, Reserve, Charge, Reset []string
	Settle                        json.RawMessage
	Key                           string
	Cost, Tokens                  int64
	Times                         int
	EveryMs                       int64 `json:"every_ms"`
	Booked                        *int64
	Fails                         bool

	Allowed         *int
	Outcome, Source string
	Remaining       *int64
	RetryAfterMs    *int64 `json:"retry_after_ms"`
	Sent            []sentCommand
	Dropped         map[string]int64
}

type sentCommand struct {
	Command string
	AgoMs   *int64 `json:"ago_ms"`
}

// An outageRun is one scenario under way. The store's lock guards sent and dropped.
type outageRun struct {
	recorder
	t       *testing.T
	file    *outageFile
	store   *fakeStore
	limiter *Limiter
	step    int

	reserved *Reservation
	tickets  map[string]bool // that have been settled
	sent     []sentCommand
	dropped  map[string]int64
}

// The Python and Node packages pass the same scenarios.
func TestSharedOutages(t *testing.T) {
	data, err := os.Open("../clients/testdata/outages.json")
	if err != nil {
		t.Fatal(err)
	}
	defer data.Close()
	var file outageFile
	decoder := json.NewDecoder(data)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&file); err != nil || len(file.Scenarios) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, scenario := range file.Scenarios {
		t.Run(scenario.About, func(t *testing.T) {
			if slices.ContainsFunc(scenario.Steps, func(s outageStep) bool { return s.AdvanceMs > time.Hour.Milliseconds() }) {
				testenv.SkipUnlessAll(t) // the connection is pinged in each second of that time
			}
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(time.UnixMilli(file.NowMs)))
				r := &outageRun{t: t, file: &file, store: newFakeStore(), dropped: map[string]int64{}, tickets: map[string]bool{}}
				r.store.loginError = scenario.LoginError
				r.limiter, err = newLimiter(Config{
					URL: "redis://" + fakeAddr, LocalShare: scenario.LocalShare, MaxLocalBytes: minLocalBytes,
					Logger: slog.New(slog.DiscardHandler), Observer: r,
				}, r.store.dial)
				if err != nil {
					t.Fatal(err)
				}
				for i, step := range scenario.Steps {
					r.step = i + 1
					r.do(step)
				}
				r.store.resume()
				r.limiter.Close()
				time.Sleep(time.Minute) // a bubble's goroutines must have ended
			})
		})
	}
}

func (r *outageRun) ObserveChargeDropped(name string, tokens int64) {
	r.store.set(func() { r.dropped[name] += tokens })
}

func (r *outageRun) do(step outageStep) {
	l, ctx, key := r.limiter, context.Background(), cmp.Or(step.Key, "alice")
	limits, policies := r.resolve(key, step.Cost, slices.Concat(step.Check, step.Reserve, step.Charge, step.Reset))
	decide := func() Decision {
		if policies != nil {
			return l.Check(ctx, key, policies...)
		}
		return l.Allow(ctx, limits...)
	}
	switch {
	case step.Store != "":
		r.setStore(step)
	case step.AdvanceMs != 0:
		time.Sleep(time.Duration(step.AdvanceMs) * time.Millisecond)
	case step.Check != nil:
		var d Decision
		allowed := 0
		for range max(step.Times, 1) {
			if d = decide(); d.Allowed {
				allowed++
			}
		}
		r.wantDecision(step, d, allowed)
	case step.Reserve != nil:
		r.reserved = l.Reserve(ctx, key, slices.Concat(mixed(limits), mixed(policies))...)
		r.wantDecision(step, r.reserved.Decision, 0)
	case step.Settle != nil:
		var cost *int64
		if err := json.Unmarshal(step.Settle, &cost); err != nil {
			r.t.Fatal(err)
		}
		if cost != nil {
			r.reserved.Set(*cost)
		}
		r.reserved.Settle()
	case step.Charge != nil && step.Times > 0:
		for range step.Times {
			r.do(outageStep{Charge: step.Charge, Tokens: step.Tokens})
			time.Sleep(time.Duration(step.EveryMs) * time.Millisecond)
		}
	case step.Charge != nil && policies != nil:
		l.Charge(ctx, key, policies[0], step.Tokens)
	case step.Charge != nil && step.Tokens < 0:
		l.Credit(ctx, costing(limits[0], -step.Tokens))
	case step.Charge != nil:
		l.Debit(ctx, costing(limits[0], step.Tokens))
	case step.Reset != nil:
		if err := cmp.Or(l.Reset(ctx, limits...), l.ResetPolicies(ctx, key, policies...)); (err != nil) != step.Fails {
			r.t.Errorf("step %d: the error is %v", r.step, err)
		}
	case step.Sent != nil || step.Booked != nil:
		r.wantSent(step)
	default:
		r.t.Fatalf("step %d does nothing", r.step)
	}
	synctest.Wait()
}

func mixed[T LimitOrPolicy](list []T) (limits []LimitOrPolicy) {
	for _, lim := range list {
		limits = append(limits, lim)
	}
	return limits
}

func (r *outageRun) resolve(key string, cost int64, labels []string) (limits []Limit, policies []Policy) {
	for _, label := range labels {
		entry := r.file.Limits[label]
		if entry.Policy == "" {
			lim := mustParse(r.t, entry.Rule)
			lim.Name, lim.Key, lim.Cost = entry.Name, key, cost
			lim.OnFailure = FailureMode(slices.Index(failureModeWords, entry.Fail))
			limits = append(limits, lim)
			continue
		}
		policy := Policy{Cost: cost, OnFailure: FailureMode(max(0, slices.Index(failureModeWords, entry.Fail)))}
		policy.Name, policy.Plan, _ = strings.Cut(entry.Policy, ":")
		if entry.Fallback == "open" {
			policy.OnFailure = FailOpen
		} else if entry.Fallback != "" {
			policy.Fallback = []Limit{mustParse(r.t, entry.Fallback)}
		}
		policies = append(policies, policy)
	}
	return limits, policies
}

func (r *outageRun) setStore(step outageStep) {
	f := r.store
	switch step.Store {
	case "stopped":
		f.stop(fakeAddr)
	case "down":
		f.answerAll(storeFails) // for the commands that it holds, on connections that are gone
		f.set(func() { f.down = true; f.cutConnections() })
		f.resume()
	default:
		f.set(func() {
			f.down, f.intercept = false, func(_ string, args []string) string { return r.answer(step, args) }
			if f.loginError = step.LoginError; f.loginError != "" {
				f.cutConnections()
			}
		})
		f.resume()
		time.Sleep(1500 * time.Millisecond) // to connect, and for the breaker and the outbox
	}
}

func (r *outageRun) answer(step outageStep, args []string) string {
	if n := len(args); n > 3 && strings.HasSuffix(args[n-3], ":cellserver-nobody") {
		reply, known := step.Nobody[args[n-2]]
		if !known {
			return "-NOPERM User app has no permissions to run the 'cl.charge' command"
		}
		return respOf(r.file.Replies[reply]...)
	}
	command, _, _ := strings.Cut(strings.ToUpper(strings.Join(args, " ")), " AGO ")
	if step.Error != "" && regexp.MustCompile(step.ErrorFor).MatchString(command) {
		return "-" + step.Error
	}
	switch {
	case args[0] != "CL.RESERVE" && args[0] != "CL.SETTLE":
	case step.NoTickets:
		return "-ERR unknown command '" + args[0] + "'"
	default:
		return r.answerTriple(step, args)
	}
	var sent sentCommand
	if n := len(args); args[n-2] == "AGO" {
		age, _ := strconv.ParseInt(args[n-1], 10, 64)
		args, sent.AgoMs = args[:n-2], &age
	}
	sent.Command = strings.Join(args, " ")
	switch args[0] {
	case "DEL", "CL.RESET":
		r.sent = append(r.sent, sent)
		return ":1"
	case "CL.PDEBIT", "CL.CHARGE":
		if args[len(args)-1] != "0" {
			r.sent = append(r.sent, sent)
		}
	}
	return respOf(r.file.Replies[step.Reply]...)
}

func (r *outageRun) answerTriple(step outageStep, args []string) string {
	triple := args[len(args)-3:]
	if args[0] == "CL.SETTLE" && args[1] != outbox.ProbeTicket && !r.tickets[args[1]] {
		age, _ := strconv.ParseInt(args[3], 10, 64)
		r.tickets[args[1]] = true
		r.sent = append(r.sent, sentCommand{"CL.SETTLE " + strings.Join(triple, " "), &age})
	}
	reply := r.file.Replies[step.Reply]
	if len(reply) == replyIntegers {
		return respOf(reply[0], 0, reply[3], []any{slices.Concat([]any{"", "", triple[1], "local", 0}, reply, []any{0, 0, 0})})
	}
	var limits []any
	for _, limit := range reply[3].([]any) {
		limits = append(limits, append(slices.Clone(limit.([]any)), 0))
	}
	return respOf(reply[0], reply[1], reply[2], limits)
}

func (r *outageRun) wantDecision(step outageStep, d Decision, allowed int) {
	outcome := "failed"
	switch {
	case d.Allowed:
		outcome = "allowed"
	case d.Blocked:
		outcome = "blocked"
	case d.OverLimit():
		outcome = "over"
	}
	wait := cmp.Or(d.RetryAfter.Milliseconds(), -1)
	if step.Allowed != nil && allowed != *step.Allowed ||
		step.Outcome != "" && outcome != step.Outcome ||
		!strings.Contains(fmt.Sprint(d.Err), step.ErrorText) ||
		step.Source != "" && d.Source.String() != step.Source ||
		step.Remaining != nil && d.Limits[d.Decisive].Remaining != *step.Remaining ||
		step.RetryAfterMs != nil && (wait > *step.RetryAfterMs || wait < *step.RetryAfterMs-r.file.SlackMs) {
		r.t.Errorf("step %d: %d calls are allowed, and the last is %s: %+v", r.step, allowed, outcome, d)
	}
}

func (r *outageRun) wantSent(step outageStep) {
	r.store.set(func() {
		byText := func(a, b sentCommand) int { return strings.Compare(a.Command, b.Command) }
		slices.SortFunc(r.sent, byText)
		slices.SortFunc(step.Sent, byText)
		matches := slices.EqualFunc(r.sent, step.Sent, func(got, want sentCommand) bool {
			if got.Command != want.Command || want.AgoMs == nil {
				return got == want
			}
			late := *cmp.Or(got.AgoMs, new(int64)) - *want.AgoMs
			return late >= 0 && late <= r.file.SlackMs
		})
		if step.Booked != nil {
			var sum int64
			for _, sent := range r.sent {
				tokens, _ := strconv.ParseInt(sent.Command[strings.LastIndex(sent.Command, " ")+1:], 10, 64)
				sum += tokens
			}
			matches = sum == *step.Booked
		}
		if !matches || !maps.Equal(r.dropped, step.Dropped) {
			sent, _ := json.Marshal(r.sent)
			r.t.Errorf("step %d: sent %s, and dropped %v", r.step, sent, r.dropped)
		}
		r.sent = nil
		clear(r.dropped)
	})
}
