package limiter

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func mustParse(t *testing.T, text string) Limit {
	t.Helper()
	lim, err := ParseRule(text)
	if err != nil {
		t.Fatal(err)
	}
	lim.Name, lim.Key = "plan", "alice"
	return lim
}

var periodsAndAlgorithms = []string{"/month", "/1h window", "/1h sliding", "/1h log", "/1h"}

func TestZeroRefusesWithoutAWait(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		ctx := t.Context()
		for _, rest := range periodsAndAlgorithms {
			zero := with(mustParse(t, "0"+rest), func(l *Limit) { l.Split, l.Headroom, l.OnFailure = 2, 0.5, FailOpen })
			free := with(zero, func(l *Limit) { l.Free = true })
			for _, d := range []Decision{l.Allow(ctx, hourly, zero), l.Allow(ctx, free), l.Wait(ctx, zero), l.Debit(ctx, zero)} {
				wantDecision(t, d, "over by local, 0 left")
			}
		}
		if got := admitted(l, 9, hourly); got != hourly.Count {
			t.Errorf("the refused calls have left %d tokens of another limit", got)
		}
	})
}

func TestUnlimitedCountsForItsSuccessor(t *testing.T) {
	for _, rest := range periodsAndAlgorithms {
		inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
			ctx := t.Context()
			unlimited := with(mustParse(t, "unlimited"+rest), func(l *Limit) { l.Cost = 10 })
			d := l.Wait(ctx, unlimited)
			if l.Settle(ctx, d, "plan", 30); !d.Allowed || d.Decisive != -1 || d.Limits[0].Source != SourceNone {
				t.Errorf("%s: %+v", rest, d)
			}
			if got := admitted(l, 9, hourly, unlimited); got != hourly.Count {
				t.Errorf("%s: %d calls pass beside another limit", rest, got)
			}
			l.Debit(ctx, unlimited)
			l.Credit(ctx, with(unlimited, func(l *Limit) { l.Cost = 5 }))
			want := int64(100 - 30 - 5*10 - 10 + 5)
			if unlimited.Algorithm == GCRA {
				want = 100
			}
			if got := admitted(l, 200, mustParse(t, "100"+rest)); got != want {
				t.Errorf("100%s then admits %d, want %d", rest, got, want)
			}
		})
	}
}

func TestUnlimitedNeverRefuses(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		for _, rest := range append(periodsAndAlgorithms, "/1ms") {
			lim := with(mustParse(t, "unlimited"+rest), func(l *Limit) { l.Cost, l.OnFailure = 1<<62, FailClosed })
			if admitted(l, 3, lim) != 3 || !l.Debit(t.Context(), lim).Allowed {
				t.Errorf("unlimited%s refuses", rest)
			}
		}
	})
}

func TestZeroAndUnlimitedAsFallbacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ctx := newFakeStore(), t.Context()
		f.answerAll(storeFails)
		inOutage, _ := f.limiter(t, Config{})
		policy := func(rule string) Policy { return Policy{Name: "api", Cost: 4, Fallback: []Limit{mustParse(t, rule)}} }
		for _, l := range []*Limiter{inOutage, inProcess(t, Config{})} {
			if d := l.Check(ctx, "alice", policy("0/month")); !d.OverLimit() || d.RetryAfter != 0 {
				t.Errorf("0/month: %s", summary(d))
			}
			unlimited := policy("unlimited/month")
			d := l.Check(ctx, "alice", unlimited)
			if l.Settle(ctx, d, "api", 3); !d.Allowed || d.Decisive != -1 || !l.Charge(ctx, "alice", unlimited, 10).Allowed {
				t.Errorf("unlimited/month: %+v", d)
			}
			if got := l.Check(ctx, "alice", policy("100/month")).Limits[0].Remaining; got != 100-3-10-4 {
				t.Errorf("100/month then has %d left", got)
			}
		}
	})
}

func TestUnlimitedIsChargedAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		lim := with(mustParse(t, "unlimited/month"), func(l *Limit) { l.OnFailure = FailClosed })
		f.answerAll(storeFails)
		if d := l.Allow(t.Context(), lim); !d.Allowed || d.Err == nil {
			t.Errorf("%+v", d)
		}
		f.answerAll("")
		if time.Sleep(time.Second); f.used(lim) != 1 {
			t.Errorf("the store has %d tokens", f.used(lim))
		}
	})
}

func TestCountMustBeMeant(t *testing.T) {
	for fault, lim := range map[string]Limit{
		"Count must be":     {Period: time.Hour},
		"from 1 to 10^15":   {Period: time.Hour, Count: -1, MayBeZero: true},
		"0 has no Burst":    {Period: time.Hour, Burst: 5, MayBeZero: true},
		"no Count or Burst": {Period: time.Hour, Count: 5, Unlimited: true},
		"Period must be":    {Unlimited: true},
		"unknown Calendar":  {Calendar: 9, Unlimited: true},
		"cannot be Unlim":   {Algorithm: Concurrency, Unlimited: true},
		"from 1 to 1000":    {Algorithm: Concurrency, MayBeZero: true},
	} {
		lim.Name = "api"
		if err := Validate(lim); !errors.Is(err, ErrInvalidLimit) || !strings.Contains(err.Error(), fault) {
			t.Errorf("got %v, want %q", err, fault)
		}
	}
}

func TestRoundingWarnsOfARuleButNotOfAReply(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	clear(warned.of)
	const unlimited = "1000000000000000/30d" // as a reply has unlimited/30d
	if _, err := parseReplyRule(unlimited); err != nil || log.Len() > 0 {
		t.Errorf("%v, and the log is %q", err, &log)
	}
	if mustParse(t, unlimited); !strings.Contains(log.String(), "refills at 1296000000000000/30d") {
		t.Errorf("the log is %q", &log)
	}
}

func TestRoundedRateGetsOneWarning(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	clear(warned.of)
	for _, text := range []string{"1000/1m", "36000M/1m", "36000M/1m"} {
		if lim := mustParse(t, text); lim.Period != time.Minute {
			t.Errorf("%s has the period %v", text, lim.Period)
		}
	}
	if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "36000M/1m") {
		t.Errorf("the log is %q", &log)
	}
}
