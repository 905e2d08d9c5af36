package limiter

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestResetFindsAChargeWhileTheStoreIsTried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		f.answerAll("-OOM")
		l.Debit(t.Context(), costing(daily, 30))
		f.answerAll("")
		f.stop(fakeAddr)
		time.Sleep(untilFlush)
		l.Reset(t.Context(), daily)
		if f.recover(); f.used(daily) != 0 {
			t.Errorf("%d tokens are charged after a Reset", f.used(daily))
		}
	})
}

func TestResetPoliciesWithoutURL(t *testing.T) {
	l, ctx := inProcess(t, Config{}), t.Context()
	login := Policy{Name: "Login", Cost: 5, Fallback: []Limit{hourly}}
	l.Check(ctx, "alice", login)
	l.Check(ctx, "bob", login)
	if err := l.ResetPolicies(ctx, "alice", login); err != nil {
		t.Error(err)
	}
	if !l.Check(ctx, "alice", login).Allowed || l.Check(ctx, "bob", login).Allowed {
		t.Error("the reset is not that of alice alone")
	}
	if l.ResetPolicies(ctx, "alice", Policy{}) == nil {
		t.Error("an invalid policy is accepted")
	}
}

func TestResetPoliciesForgetsOtherPlans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, pro := newFakeStore(), Policy{Name: "api", Plan: "pro"}
		l, _ := f.limiter(t, Config{})
		f.answerAll(respOf(0, 0, -1, []any{limitReply("a", "10/1h", "local")}))
		l.Check(t.Context(), "alice", pro)
		f.answerAll(storeFails)
		l.ResetPolicies(t.Context(), "alice", apiPolicy)
		wantDecision(t, l.Check(t.Context(), "alice", pro), "allowed by local, 9 left, error")
	})
}
