package limiter

import (
	"time"

	"github.com/cellserver/cellserver/internal/rule/keyrule"
	"github.com/cellserver/cellserver/limiter/internal/lastanswer"
	"github.com/cellserver/cellserver/limiter/internal/local"
)

// This file has FailLocal go on from the store's last answer, so that an outage gives no caller a
// fresh allowance.

// remember notes the store's answer to a call made at asked. hash is that of the whole limit's key,
// and rule that of the part which was called. need is the tokens for which a refusal has the wait.
func (l *Limiter) remember(hash uint64, lim *Limit, rule rule, answer reply, need int64, asked time.Duration) {
	if lim.OnFailure != FailLocal {
		return
	}
	last := lastanswer.Answer{Asked: asked, Used: rule.Capacity() - answer.remaining}
	untilReset := answer.resetAfter
	if answer.retryAfter > 0 {
		asked = l.now()
		if need == 0 { // only an overdrawn limit refuses a call without a cost
			last.Used++
		}
		last.RetryAt = asked + answer.retryAfter
	}
	if !rule.Window && answer.unit == time.Second { // the tokens are more exact than the rounded time
		if answer.retryAfter > 0 {
			untilReset = min(untilReset, answer.retryAfter+rule.TimeFor(rule.Capacity()-need))
		} else if answer.remaining > 0 || answer.first == 0 {
			untilReset = min(untilReset, rule.TimeFor(last.Used))
		}
	}
	last.ResetAt = asked + untilReset
	share := float32(last.Used) / float32(rule.Burst)
	last.Used *= int64(max(lim.Split, 1))
	l.answers.Put(hash, last, share)
}

// resume raises the local count of a limit to the store's last answer, once for each answer.
func (l *Limiter) resume(wholeKey []byte, lim *Limit) {
	if l.answers == nil {
		return
	}
	l.answers.Take(l.hash(wholeKey), func(last lastanswer.Answer) {
		plain := *lim
		plain.Headroom = 0
		if last.RetryAt == 0 {
			plain.Cost = 0 // a share grows to fit the cost, which must not undo a refusal
		}
		rule, now := plain.localRule(l.config.LocalShare), l.unixNanos(l.now())
		usage := local.Usage{At: l.unixNanos(last.Asked), Tokens: last.Used, ResetAt: l.unixNanos(last.ResetAt)}
		if usage.ResetAt <= now || lim.Algorithm == Window && rule.WindowEndAt(usage.At) <= now {
			return
		}
		if last.RetryAt != 0 {
			usage.RetryAt = l.unixNanos(last.RetryAt)
		}
		if share := l.config.LocalShare; share < 1 { // the process gets its share of what is left, rounded down
			left := float64(max(lim.Burst-last.Used, 0)) * share * (1 + keyrule.RoundingError)
			usage.Tokens = max(rule.Burst-int64(left), 0)
			if cut := float64(lim.Burst)*share - float64(rule.Burst); cut > 0 && !rule.Window {
				usage.ResetAt -= int64(cut * float64(rule.TimeFor(1))) // the burst was rounded down already
			}
			if last.Used > lim.Burst {
				usage.Tokens++
			}
		}
		l.local.Raise(now, wholeKey, rule.InMilliseconds(), usage)
	})
}
