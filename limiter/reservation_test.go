package limiter

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/outbox"
)

func TestCostsGoToTheirLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTicketStore()
		l, rec := f.limiter(t, Config{})
		r := l.Reserve(t.Context(), "alice", apiPolicy, orgTokens, Policy{Name: "tokens", Cost: 20}, Policy{Name: "images", Cost: 3})
		for fault, err := range map[string]error{
			`as in Add(7, "tokens")`: r.Add(7), "negative": r.Add(-1, "tokens"), `named "api/all"`: r.Set(1, "tokens", "api/all"),
			"report the cost there": l.Settle(t.Context(), r.Decision, "tokens", 1),
		} {
			if err == nil || !strings.Contains(err.Error(), fault) {
				t.Errorf("got %v, want %q", err, fault)
			}
		}
		if synctest.Wait(); rec.tokensDropped.Swap(0) != 7-1+2 || rec.logged("limit=tokens tokens=7") != 1 {
			t.Errorf("the faulty costs are not reported:\n%s", &rec.log)
		}
		if err := errors.Join(r.Add(90, "tokens"), r.Set(5, "TOKENS"), r.Add(2, "tokens", "tokens"), r.Settle(), r.Settle()); err != nil {
			t.Error(err)
		}
		f.want(t, "CL.RESERVE A 86400000 alice api 1 acme tokens 20 alice tokens 20 alice images 3",
			"CL.SETTLE A 120000 0 alice api 1 acme tokens 7 alice tokens 7 alice images 3")
		if err := r.Add(4, "images"); err != ErrSettled || rec.tokensDropped.Load() != 4 {
			t.Errorf("after Settle: %v, and %d tokens are dropped", err, rec.tokensDropped.Load())
		}
	})
}

func TestReserveMixesInLimitsWithoutTickets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTicketStore()
		l, rec := f.limiter(t, Config{})
		place := Limit{Name: "running", Algorithm: Concurrency, Count: 1}
		call := []LimitOrPolicy{with(costing(daily, 20), func(l *Limit) { l.Lease = true }), place, orgTokens}
		first := l.Reserve(t.Context(), "alice", call...)
		if second := l.Reserve(t.Context(), "alice", call...); !first.Allowed || second.Decisive != 1 || f.used(daily) != 20 {
			t.Errorf("the second call is %s, and %d tokens are used", owners(second.Decision), f.used(daily))
		}
		first.Add(12, daily.Name)
		if first.Settle(); f.used(daily) != 12 || rec.permitsHeld.Load() != 0 || !l.Reserve(t.Context(), "alice", place).Allowed {
			t.Errorf("%d tokens are used, and %d places held", f.used(daily), rec.permitsHeld.Load())
		}
	})
}

func TestCancelledReservationIsSettledAtZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTicketStore()
		l, _ := f.limiter(t, Config{Timeout: time.Second})
		f.stop(fakeAddr)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if r := l.Reserve(ctx, "alice", orgTokens); r.Allowed || r.Err != ctx.Err() {
			t.Errorf("got %+v", r.Decision)
		}
		f.resume()
		time.Sleep(time.Second)
		f.want(t, "CL.RESERVE A 86400000 acme tokens 20", "CL.SETTLE A 120000 0 acme tokens 0")
	})
}

func TestSettlementIsNotWrittenToASilentStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTicketStore()
		l, rec := f.limiter(t, Config{})
		r := l.Reserve(t.Context(), "alice", orgTokens)
		f.stop(fakeAddr)
		l.Allow(t.Context(), hourly) // one timeout opens no breaker
		time.Sleep(time.Second)
		r.Add(35)
		r.Settle()
		time.Sleep(10 * outbox.ResendTime)
		f.serve()
		time.Sleep(10 * time.Second)
		if sent := strings.Join(f.sent(), ", "); !strings.Contains(sent, "acme tokens 35") || rec.tokensDropped.Load() != 0 {
			t.Errorf("%d tokens are dropped, and the store has got %q", rec.tokensDropped.Load(), sent)
		}
	})
}

func TestResetKeepsOtherCallersPartsOfASettlement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTicketStore()
		l, _ := f.limiter(t, Config{})
		own := Policy{Name: "tokens", Cost: 20}
		both, alone := l.Reserve(t.Context(), "alice", own, orgTokens), l.Reserve(t.Context(), "alice", own)
		f.sent()
		f.answerAll(storeFails)
		for _, r := range []*Reservation{both, alone} {
			r.Add(35)
			r.Settle()
		}
		l.ResetPolicies(t.Context(), "alice", own)
		f.serve()
		time.Sleep(untilFlush)
		f.want(t, "CL.SETTLE A 120000 250 alice tokens 20 acme tokens 35")
	})
}

func TestPlaceIsRenewedUntilItIsSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const renewal = "CL.RESERVE A 86400000 alice streams 1 acme tokens 20"
		f := newTicketStore()
		l, rec := f.limiter(t, Config{})
		r := l.Reserve(t.Context(), "alice", streamsFor, orgTokens)
		time.Sleep(25 * time.Second)
		f.want(t, renewal, renewal, renewal)

		f.answerAll(storeFails)
		time.Sleep(6 * time.Second)
		f.serve()
		time.Sleep(time.Second) // sooner after a failure
		f.want(t, renewal)

		f.set(func() { f.refused = []string{"alice"} })
		time.Sleep(time.Minute)
		if rec.logged("without its place") != 1 || rec.permitsLost.Load() != 1 || rec.permitsHeld.Load() != 1 {
			t.Errorf("%d places are lost and %d held:\n%s", rec.permitsLost.Load(), rec.permitsHeld.Load(), &rec.log)
		}
		wantDecision(t, l.Reserve(t.Context(), "alice", streamsFor).Decision, "over by store, 0 left, retry in 1s")
		f.sent()
		r.Settle()
		time.Sleep(time.Minute)
		if f.want(t, "CL.SETTLE A 120000 0 alice streams 0 acme tokens 20"); rec.permitsHeld.Load() != 0 {
			t.Error("the place is still counted")
		}
	})
}

func TestLocalShareOfPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTicketStore()
		l, _ := f.limiter(t, Config{LocalShare: 0.5})
		granted := l.Reserve(t.Context(), "alice", streamsFor)
		f.answerAll(storeFails)
		wantDecision(t, l.Reserve(t.Context(), "alice", streamsFor).Decision, "over by local, 0 left, retry in 1s, error")
		wantDecision(t, l.Check(t.Context(), "bob", streamsFor), "failed by fail_closed, error")
		granted.Settle()
		wantDecision(t, l.Reserve(t.Context(), "alice", streamsFor).Decision, "allowed by local, 0 left, error")
	})
}

func TestOnlyReserveTakesAFallbacksPlace(t *testing.T) {
	l := inProcess(t, Config{})
	policy := Policy{Name: "streams", Fallback: []Limit{{Algorithm: Concurrency, Count: 1}}}
	for _, d := range []Decision{l.Check(t.Context(), "alice", policy), l.Charge(t.Context(), "alice", policy, 1)} {
		if d.Allowed || !errors.Is(d.Err, ErrUnknownPolicy) || !strings.Contains(d.Err.Error(), "Reserve") {
			t.Errorf("got %s, %v", summary(d), d.Err)
		}
	}
	wantDecision(t, l.Reserve(t.Context(), "alice", policy).Decision, "allowed by local, 0 left")
}

func TestLostReservationIsSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTicketStore()
		l, rec := f.limiter(t, Config{})
		kept := l.Reserve(t.Context(), "bob", orgTokens)
		l.Reserve(t.Context(), "alice", streamsFor, orgTokens).Add(35)
		f.sent()
		runtime.GC()
		time.Sleep(time.Hour)
		if f.want(t, "CL.SETTLE B 120000 0 alice streams 0 acme tokens 35"); rec.logged("has lost") != 1 {
			t.Errorf("the log is %s", &rec.log)
		}
		runtime.KeepAlive(kept)
	})
}

func TestCloseKeepsItsTimeWhateverTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ctx := newTicketStore(), t.Context()
		l, rec := f.limiter(t, Config{Timeout: time.Hour, ConnectTimeout: time.Hour})
		r, d := l.Reserve(ctx, "alice", streamsFor, orgTokens), l.Allow(ctx, daily)
		r.Add(120)
		f.stop(fakeAddr)
		go l.Debit(ctx, costing(daily, 30))
		synctest.Wait()
		start := time.Now()
		l.Close()
		if took := time.Since(start); took > 5*time.Second || rec.tokensDropped.Swap(0) != 130 {
			t.Errorf("Close took %v, and the log is:\n%s", took, &rec.log)
		}
		if err := errors.Join(r.Add(1), r.Settle()); err != nil {
			t.Error(err)
		}
		l.Debit(ctx, costing(daily, 10))
		l.Charge(ctx, "alice", apiPolicy, 100)
		l.ChargeOnce(ctx, "alice", apiPolicy, 1000, "event")
		l.Settle(ctx, d, daily.Name, 10_001)
		if got := rec.tokensDropped.Load(); got != 11_111 || l.Reserve(ctx, "alice", orgTokens).Err != ErrClosed {
			t.Errorf("%d tokens are dropped after Close, want 11111", got)
		}
	})
}

// Every reservation that is allowed is settled once, by its owner or by Close.
func TestReservationsAmidClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTicketStore()
		f.latency = time.Millisecond
		l, rec := f.limiter(t, Config{})
		var callers sync.WaitGroup
		for i := range 8 {
			callers.Go(func() {
				for {
					r := l.Reserve(t.Context(), "alice", streamsFor, orgTokens)
					if !r.Allowed {
						return
					}
					time.Sleep(time.Duration(i) * time.Millisecond)
					r.Add(20)
					r.Settle()
				}
			})
		}
		time.Sleep(20*time.Millisecond + time.Microsecond)
		l.Close()
		callers.Wait()
		sent := strings.Join(f.sent(), "\n")
		reserved, settled := strings.Count(sent, "CL.RESERVE"), strings.Count(sent, "CL.SETTLE")
		if reserved < 8 || settled != reserved || rec.permitsHeld.Load() != 0 {
			t.Errorf("%d calls are reserved and %d settled, and %d places held", reserved, settled, rec.permitsHeld.Load())
		}
	})
}

func TestChargeOnceOutlastsLostReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ctx := newTicketStore(), t.Context()
		l, rec := f.limiter(t, Config{})
		for fault, d := range map[string]Decision{
			"ID":    l.ChargeOnce(ctx, "alice", apiPolicy, 1, ""),
			"Split": l.ChargeOnce(ctx, "alice", with(daily, func(l *Limit) { l.Split = 2 }), 1, "e"),
			"Name":  l.ChargeOnce(ctx, "alice", nil, 1, "e"),
		} {
			if d.Allowed || !errors.Is(d.Err, ErrInvalidLimit) || !strings.Contains(d.Err.Error(), fault) {
				t.Errorf("got %v, want %q", d.Err, fault)
			}
		}
		f.set(func() { f.intercept = func(string, []string) string { f.cutConnections(); return ":0" } })
		for range 2 {
			wantDecision(t, l.ChargeOnce(ctx, "", daily, 30, "e1"), "allowed by local, 70 left, error")
		}
		f.answerAll(storeFails)
		time.Sleep(4 * outbox.ResendTime)
		f.serve()
		time.Sleep(time.Second)
		sent := f.sent()
		if len(sent) != 1 || !strings.HasPrefix(sent[0], "CL.SETTLE A 259200000 240") || rec.tokensDropped.Load() != 0 {
			t.Errorf("%d tokens are dropped, and the store has got %q", rec.tokensDropped.Load(), sent)
		}
	})
}

func TestChargeOnceTakesNoPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, rec := newTicketStore().limiter(t, Config{})
		d := l.ChargeOnce(t.Context(), "alice", streamsFor, 7, "event")
		if d.Allowed || !errors.Is(d.Err, ErrUnknownPolicy) || rec.tokensDropped.Load() != 7 {
			t.Errorf("got %s, %v, and %d tokens are dropped", summary(d), d.Err, rec.tokensDropped.Load())
		}
	})
}

func TestChargeOnceInProcess(t *testing.T) {
	l := inProcess(t, Config{})
	for _, id := range []string{"e1", "e1", "e2", "e1"} {
		l.ChargeOnce(t.Context(), "", daily, 30, id)
	}
	wantDecision(t, l.ChargeOnce(t.Context(), "", daily, -10, "e3"), "allowed by local, 50 left")
}

func TestSettleAfterCloseReportsAPolicysDifference(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, rec := newTicketStore().limiter(t, Config{})
		d := l.Check(t.Context(), "alice", orgTokens)
		l.Close()
		if err := l.Settle(t.Context(), d, "tokens", 35); err != ErrClosed || rec.tokensDropped.Load() != 15 {
			t.Errorf("got %v, and %d tokens are dropped", err, rec.tokensDropped.Load())
		}
	})
}
