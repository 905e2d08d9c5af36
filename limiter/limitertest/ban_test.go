package limitertest

import (
	"context"
	"testing"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

func TestWaitingStartsNoBan(t *testing.T) {
	s := Start(t, writePolicies(t, "login tries 1/1h log ban 5h\n"))
	login := limiter.Policy{Name: "login"}
	s.Limiter.Check(t.Context(), "alice", login)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if r := s.Limiter.ReserveWait(ctx, "alice", login); r.Allowed {
		t.Fatalf("the second try is %+v", r.Decision)
	}
	s.Advance(time.Hour + time.Second)
	if d := s.Limiter.Check(t.Context(), "alice", login); !d.Allowed {
		t.Errorf("after an hour, a try is %+v", d)
	}
}
