package gate_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
	"github.com/cellserver/cellserver/limiter"
)

// A deadlineObserver counts the Limiter's calls by whether they have a deadline.
type deadlineObserver struct {
	want          time.Time
	with, without atomic.Int64
}

func (*deadlineObserver) ObserveHealth(string, error) {}

func (o *deadlineObserver) ObserveDecision(ctx context.Context, _ limiter.Decision, _ time.Duration) {
	if got, _ := ctx.Deadline(); got.Equal(o.want) {
		o.with.Add(1)
	} else {
		o.without.Add(1)
	}
}

// The Limiter waits for half of the time until the deadline. One that has passed refuses nothing.
func TestEachCallKnowsTheDeadlineOfTheProxy(t *testing.T) {
	observer := &deadlineObserver{want: time.Now().Add(-time.Second)}
	l, err := limiter.New(limiter.Config{Observer: observer})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	g := gatetest.New(t, gate.Config{Limiter: l}, shop)
	for _, text := range []string{"five=a", "five=b model=b", "trial=c *3", "budget=d+7", "budget=d-7"} {
		req := request(text)
		req.Deadline = observer.want
		result, err := g.Decide(req)
		if err != nil || result.Verdict != gate.Allowed || observer.without.Load() > 0 {
			t.Fatalf("%s: got %s, %v, and %d calls without the deadline", text, summary(result), err, observer.without.Load())
		}
	}
	if observer.with.Load() == 0 {
		t.Error("no call was observed")
	}
}
