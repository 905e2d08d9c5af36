package limiter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// compat_test/library has the tests of policies against the server. These need no store, a clock that can be
// moved, or a reply that today's server does not give.

var apiPolicy = Policy{Name: "api"}

// respOf encodes integers, strings and lists of them.
func respOf(elements ...any) string {
	text := fmt.Sprintf("*%d\r\n", len(elements))
	for _, e := range elements {
		switch e := e.(type) {
		case int:
			text += fmt.Sprintf(":%d\r\n", e)
		case float64: // from JSON
			text += fmt.Sprintf(":%.0f\r\n", e)
		case string:
			text += fmt.Sprintf("$%d\r\n%s\r\n", len(e), e)
		case []any:
			text += respOf(e...)
		}
	}
	return text
}

// limitReply returns a limit of the policy api that has 4 of 10 tokens left, until an hour from now.
func limitReply(name, rule, fail string) []any {
	return []any{"api", name, rule, fail, 0, 0, 10, 4, -1, 3_600_000, 0, 0}
}

const storeFails = "-LOADING\r\n"

func TestParseRule(t *testing.T) {
	for text, want := range map[string]Limit{
		"100/1m burst 20":           {Count: 100, Period: time.Minute, Burst: 20},
		"100/minute":                {Count: 100, Period: time.Minute},
		"5/1H\tWindow":              {Count: 5, Period: time.Hour, Algorithm: Window},
		"5/1h sliding":              {Count: 5, Period: time.Hour, Algorithm: Sliding},
		"5/15m log":                 {Count: 5, Period: 15 * time.Minute, Algorithm: Log},
		"7/week":                    {Count: 7, Calendar: Week, Algorithm: Window},
		"7/month:15@America/Denver": {Count: 7, Calendar: Month, FirstDay: 15, Algorithm: Window},
	} {
		got, err := ParseRule(text)
		got.Name, want.Name = "api", "api"
		if err = errors.Join(err, Validate(got)); strings.Contains(text, got.Zone.String()) {
			want.Zone = got.Zone
		}
		if err != nil || got != want || strings.Contains(text, "@") != (got.Zone != nil) {
			t.Errorf("%q is %+v, %v", text, got, err)
		}
	}
	if _, err := ParseRule("100/1m brust 20"); !errors.Is(err, ErrInvalidLimit) || !strings.Contains(err.Error(), "unknown word") {
		t.Error(err)
	}
}

// A bubble's time begins on 1 January 2000.
func TestBillingDay(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		for day, left := range map[int]time.Duration{1: 31, 15: 14, 31: 30} {
			lim := with(monthly, func(l *Limit) { l.FirstDay = day })
			if got, d := admitted(l, 12, lim), l.Allow(t.Context(), lim); got != 10 || d.RetryAfter != left*24*time.Hour {
				t.Errorf("from day %d: admitted %d, then %s", day, got, summary(d))
			}
		}
		if admitted(l, 1, monthly) != 0 {
			t.Error("the 1st by name has a state of its own")
		}
	})
	for _, change := range []func(*Limit){
		func(l *Limit) { l.FirstDay = 32 }, func(l *Limit) { l.FirstDay = -1 }, func(l *Limit) { l.FirstDay, l.Calendar = 2, Week },
	} {
		if err := Validate(with(monthly, change)); err == nil || !strings.Contains(err.Error(), "FirstDay") {
			t.Error(err)
		}
	}
}

func TestInvalidPolicies(t *testing.T) {
	l := inProcess(t, Config{})
	var many []Policy
	for i := range 65 {
		many = append(many, Policy{Name: fmt.Sprint("p", i), OnFailure: FailOpen})
	}
	if err := ValidatePolicies(many[:64]...); err != nil {
		t.Error(err)
	}
	for fault, policies := range map[string][]Policy{
		"Name is empty":  {{}},
		"colon":          {{Name: "api:pro"}},
		"without spaces": {{Name: "api "}},
		"negative":       {{Name: "api", Cost: -1}},
		"has no Cost":    {{Name: "api", Cost: 1, Free: true}},
		"OnFailure":      {{Name: "api", OnFailure: 3}},
		"policy twice":   {apiPolicy, {Name: "API", Plan: "pro"}},
		"64 policies":    many,
		"Period":         {{Name: "api", Fallback: []Limit{{Count: 1}}}},
		"has it twice":   {{Name: "api", Fallback: []Limit{hourly, hourly}}},
		"Verbatim":       {{Name: "api", Fallback: []Limit{with(hourly, func(l *Limit) { l.Verbatim = true })}}},
	} {
		d := l.Check(t.Context(), "alice", policies...)
		wantDecision(t, d, "failed by none, error")
		for _, err := range []error{d.Err, ValidatePolicies(policies...)} {
			if !errors.Is(err, ErrInvalidLimit) || !strings.Contains(err.Error(), fault) {
				t.Errorf("got %v, want %q", err, fault)
			}
		}
	}
}

func TestPolicyWithoutURL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, ctx := inProcess(t, Config{}), t.Context()
		if d := l.Check(ctx, "alice", apiPolicy); d.Allowed || d.OverLimit() || !errors.Is(d.Err, ErrUnknownPolicy) {
			t.Errorf("without a Fallback: %s", summary(d))
		}
		wantDecision(t, l.Check(ctx, "alice"), "allowed by none")

		rule := Limit{Count: 10, Period: 10 * time.Hour, OnFailure: FailClosed}
		paid, free := Policy{Name: "api", Fallback: []Limit{rule}}, Policy{Name: "tokens", Free: true, Fallback: []Limit{rule}}
		d := l.Check(ctx, "alice", paid, free)
		wantDecision(t, d, "allowed by local, 9 left")
		if err := errors.Join(l.Settle(ctx, d, "tokens", 12), l.Settle(ctx, d, "tokens", 10)); err != nil {
			t.Error(err)
		}
		if d = l.Check(ctx, "alice", paid, free); d.Limits[0].Remaining != 9 {
			t.Error("a refused call has taken a token")
		}
		wantDecision(t, d, "over by local, 0 left, retry in 1h0m0s")
		wantDecision(t, l.Charge(ctx, "alice", free, -3), "allowed by local, 3 left")
		wantDecision(t, l.Check(ctx, "bob", free), "allowed by local, 10 left")
		rule.Name, rule.Key = "tokens/fallback", "alice"
		wantDecision(t, l.Allow(ctx, rule), "allowed by local, 9 left")

		cancelled, cancel := context.WithCancel(ctx)
		cancel()
		wantDecision(t, l.Check(cancelled, "alice", free), "failed by none, error")
		wantDecision(t, l.Charge(cancelled, "alice", free, 1), "allowed by local, 2 left")
	})
}

func TestRepliesOfALaterServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		policy := Policy{Name: "api", Fallback: []Limit{hourly}}
		for id, test := range map[string]struct{ reply, now, inOutage string }{
			"more elements": {
				respOf(0, 0, -1, []any{append(limitReply("a", "10/1h window", "later"), 0, "x", []any{})}, "x"),
				"allowed by store, 4 left", "allowed by local, 3 left, error",
			},
			"a new rule": {
				respOf(0, 0, -1, []any{limitReply("a", "10/fortnight", "open")}),
				"allowed by store, 4 left", "allowed by local, 4 left, error",
			},
			"a new status": {respOf(7, -1, -1, []any{}), "over by store, 0 left", "over by local, 0 left, error"},
			"too few elements": {
				respOf(0, 0, -1, []any{limitReply("a", "10/1h", "open")[:11]}),
				"allowed by local, 4 left, error", "allowed by local, 3 left, error",
			},
		} {
			policy.Plan = id
			f.answerAll(test.reply)
			wantDecision(t, l.Check(t.Context(), id, policy), test.now)
			f.answerAll(storeFails)
			wantDecision(t, l.Check(t.Context(), id, policy), test.inOutage)
		}
	})
}

func TestCheckTriesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		f.answerAll("-TRYAGAIN\r\n")
		time.AfterFunc(10*time.Millisecond, func() { f.answerAll(respOf(0, 0, -1, []any{limitReply("a", "10/1h", "local")})) })
		wantDecision(t, l.Check(t.Context(), "alice", apiPolicy), "allowed by store, 4 left")
	})
}

func TestBanEndsInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		f.answerAll(respOf(2, 0, 60_000, []any{limitReply("a", "10/1h window", "local")}))
		l.Check(t.Context(), "alice", apiPolicy)
		f.answerAll(storeFails)
		time.Sleep(45 * time.Second)
		wantDecision(t, l.Check(t.Context(), "alice", apiPolicy), "over by local, 0 left, retry in 15s, error")
		time.Sleep(15 * time.Second)
		wantDecision(t, l.Check(t.Context(), "alice", apiPolicy), "allowed by local, 3 left, error")
	})
}

func TestPolicyThatFailsClosedWaitsLonger(t *testing.T) {
	for fail, want := range map[string]time.Duration{"local": 100 * time.Millisecond, "closed": defaultClosedTimeout} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, _ := f.limiter(t, Config{})
			f.answerAll(respOf(0, 0, -1, []any{limitReply("a", "10/1h", fail)}))
			l.Check(t.Context(), "alice", apiPolicy)
			f.stop(fakeAddr)
			begun := time.Now()
			if l.Check(t.Context(), "bob", apiPolicy); time.Since(begun) != want {
				t.Errorf("fail %s waits %v, want %v", fail, time.Since(begun), want)
			}
		})
	}
}
