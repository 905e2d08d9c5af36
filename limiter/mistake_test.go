package limiter

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/unlisted"
)

func TestUnlistedProxyTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		id := "ip:" + unlisted.Mark("10.0.0.1", "10.0.0.1", "TrustedProxies") + ",GET"
		user, byAddress := with(daily, func(l *Limit) { l.Key = "alice" }), with(daily, func(l *Limit) { l.Key = id })
		fallback := []Limit{failing(hourly, FailOpen)}
		for name, test := range map[string]struct {
			limits  []LimitOrPolicy
			allowed bool
		}{
			"a limit":             {[]LimitOrPolicy{byAddress}, false},
			"an open limit":       {[]LimitOrPolicy{failing(byAddress, FailOpen)}, true},
			"beside another":      {[]LimitOrPolicy{failing(byAddress, FailOpen), user}, false},
			"a policy":            {[]LimitOrPolicy{Policy{Name: "api", Fallback: []Limit{hourly}}}, false},
			"an open policy":      {[]LimitOrPolicy{Policy{Name: "api", OnFailure: FailOpen}, failing(user, FailOpen)}, true},
			"an open fallback":    {[]LimitOrPolicy{Policy{Name: "api", Fallback: fallback}}, true},
			"that is not applied": {[]LimitOrPolicy{Policy{Name: "api", Fallback: fallback, OnFailure: FailClosed}}, false},
		} {
			reservation := l.Reserve(t.Context(), id, test.limits...)
			if err := errors.Join(reservation.Set(5, "api"), reservation.Settle()); err != nil && strings.Contains(name, "open policy") {
				t.Errorf("%s: %v", name, err)
			}
			for _, d := range []Decision{l.Decide(t.Context(), id, test.limits...), reservation.Decision} {
				if d.Allowed != test.allowed || d.OverLimit() || !errors.Is(d.Err, ErrMisconfigured) {
					t.Errorf("%s: got %s, %v", name, summary(d), d.Err)
				}
			}
		}
		time.Sleep(time.Second)
		if sent := f.received(); len(sent) > 0 || r.logged("TrustedProxies") != 1 {
			t.Errorf("sent %q, and logged:\n%s", sent, &r.log)
		}
	})
}

// A name may come from a request, so there is a bound on what is remembered and logged.
func TestManyMistakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		f.answerAll("-NOPERM No permissions to access a key")
		for i := range 1000 {
			d := l.Allow(t.Context(), with(hourly, func(l *Limit) { l.Name = fmt.Sprint("limit", i) }))
			if synctest.Wait(); d.Allowed || !errors.Is(d.Err, ErrMisconfigured) {
				t.Fatalf("limit %d: got %s, %v", i, summary(d), d.Err)
			}
		}
		if got := r.logged("never worked"); got != 256 {
			t.Errorf("%d mistakes are logged, want 256", got)
		}
	})
}
