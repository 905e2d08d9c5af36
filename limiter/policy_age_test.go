package limiter

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/outbox"
)

// unlimitedMonth is how a store sends a policy with a limit by the minute and an unlimited month.
var unlimitedMonth = respOf(0, 0, -1, []any{
	[]any{"api", "minute", "10/1m", "local", 0, 0, 10, 9, -1, 6000, 0, 0},
	[]any{"api", "month", "1000000000000000/month", "local", 1, 0, int(maxTokens), int(maxTokens), -1, 0, 0, 0},
})

// A chargeLog is a store that notes the charges which it takes.
type chargeLog struct {
	*fakeStore
	charges []string
}

// answer ends an outage.
func (f *chargeLog) answer(reply string) {
	f.set(func() {
		f.intercept = func(_ string, args []string) string {
			if args[0] == "CL.CHARGE" && args[3] != "0" {
				f.charges = append(f.charges, strings.Join(args[3:], " "))
			}
			return reply
		}
	})
}

func (f *chargeLog) want(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	f.set(func() {
		if slices.Sort(f.charges); !slices.Equal(f.charges, want) {
			t.Errorf("the store takes %d charges, want %d: %.200s", len(f.charges), len(want), strings.Join(f.charges, ", "))
		}
		f.charges = nil
	})
}

// untilFlush is a little more than the time between two attempts to send the outbox.
const untilFlush = outbox.FlushInterval + time.Millisecond

func TestRefundsSayTheirAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ctx := chargeLog{fakeStore: newFakeStore()}, t.Context()
		l, _ := f.limiter(t, Config{})
		f.answer(unlimitedMonth)
		paid, free := l.Check(ctx, "alice", Policy{Name: "api", Cost: 5}), l.Check(ctx, "alice", Policy{Name: "api", Free: true})
		time.Sleep(time.Minute)
		l.Settle(ctx, paid, "api", 2)
		l.Settle(ctx, free, "api", 30) // they may have been used just now
		time.Sleep(time.Second)
		l.Settle(ctx, free, "api", 10)
		l.ChargeAgo(ctx, "alice", apiPolicy, 7, time.Hour+1)
		f.want(t, "-20 AGO 1000", "-3 AGO 60000", "30", "7 AGO 3600001")

		for _, age := range []time.Duration{-1, maxAge + 1, time.Since(time.Time{})} {
			if d := l.ChargeAgo(ctx, "alice", apiPolicy, 7, age); d.Allowed || !errors.Is(d.Err, ErrInvalidLimit) {
				t.Errorf("an age of %v: %s", age, summary(d))
			}
		}
		f.want(t)
	})
}

func TestBacklogSaysItsAge(t *testing.T) {
	monthAndDay := respOf(0, 0, -1, []any{limitReply("day", "10/day", "local"), limitReply("month", "10/month", "local")})
	bucket := respOf(0, 0, -1, []any{limitReply("minute", "10/1m", "local")})
	for name, test := range map[string]struct {
		reply   string
		want    []string
		dropped int64
	}{
		"an unlimited month keeps a charge": {unlimitedMonth, []string{"5 AGO 250", "7 AGO 300250"}, 0},
		"days stay apart":                   {monthAndDay, []string{"5 AGO 250", "7 AGO 300250"}, 0},
		"a bucket has refilled":             {bucket, []string{"5 AGO 250"}, 7},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(24*time.Hour - time.Minute)
				f := chargeLog{fakeStore: newFakeStore()}
				l, r := f.limiter(t, Config{})
				f.answer(test.reply)
				l.Check(t.Context(), "alice", apiPolicy)
				f.answerAll(storeFails)
				l.Charge(t.Context(), "alice", apiPolicy, 7)
				time.Sleep(5 * time.Minute)
				synctest.Wait()
				l.Charge(t.Context(), "alice", apiPolicy, 5)
				f.answer(test.reply)
				time.Sleep(untilFlush)
				if f.want(t, test.want...); r.tokensDropped.Load() != test.dropped {
					t.Errorf("%d tokens are dropped, want %d", r.tokensDropped.Load(), test.dropped)
				}
			})
		})
	}
}

func TestAgeAppliesToLocalCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Hour)
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		f.answerAll(respOf(0, 0, -1, []any{
			limitReply("a", "10/1m window", "local"), limitReply("b", "10/30m log", "local"), limitReply("c", "10/month", "local"),
		}))
		l.Check(t.Context(), "alice", apiPolicy)
		f.answerAll(storeFails)
		for _, step := range []struct {
			tokens int64
			age    time.Duration
			want   []int64
		}{
			{1, 0, []int64{9, 9, 9}},
			{2, 2 * time.Minute, []int64{9, 7, 7}},
			{3, 40 * time.Minute, []int64{9, 7, 4}},
			{-5, 2 * time.Hour, []int64{9, 7, 4}},
			{-2, 2 * time.Minute, []int64{9, 9, 6}},
		} {
			var got []int64
			for _, s := range l.ChargeAgo(t.Context(), "bob", apiPolicy, step.tokens, step.age).Limits {
				got = append(got, s.Remaining)
			}
			if !slices.Equal(got, step.want) {
				t.Errorf("%d tokens %v ago leave %v, want %v", step.tokens, step.age, got, step.want)
			}
		}
	})
}
