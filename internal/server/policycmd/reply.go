package policycmd

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/resp"
)

// writeReply appends the reply to CL.CHECK or one of its kin: [status, decisive, retry_after_ms, limits].
func writeReply(out *resp.Writer, v *verdict, checks []*Check) {
	last := checks[len(checks)-1]
	b := resp.AppendThrottleAll(out.Buf, false, v.decisive, v.retryAfter(), last.first+len(last.limits))
	b[len(out.Buf)+len("*4\r\n:")] = '0' + byte(v.status) // CL.MTHROTTLE's head, but with a third status
	for triple, c := range checks {
		// A reply with several callers must say who is blocked, or a client could not tell in an outage.
		marksBlock := v.blocked && c.whole != nil && c.blockEndMillis != 0
		for i := range c.limits {
			start := len(b)
			if b = appendLimit(b, &c.limits[i], &c.decisions[i], marksBlock); c.whole != nil {
				copy(b[start:], policy.TripleReplyHead)
				b = resp.AppendIntegers(b, int64(triple))
			}
		}
	}
	out.Buf = b
}

// appendLimit appends a limit's fixed part, then limited, limit, remaining, retry_ms, reset_ms, assigned
// and ban_ms.
func appendLimit(b []byte, l *chosen, d *gcra.Decision, marksBlock bool) []byte {
	if d.Limited && l.Rule.Unlimited {
		d.Limited, d.RetryAfter = false, -1
	}
	// The next five are CL.THROTTLE's reply, whose head is overwritten by the end of the fixed part.
	const head = len("*5\r\n")
	at, end := len(b)+len(l.Reply)-head, len(l.Reply)-head
	b = resp.AppendThrottle(append(b, l.Reply[:end]...), d.Limited, d.Limit, d.Remaining, d.RetryAfter, d.ResetAfter)
	copy(b[at:at+head], l.Reply[end:end+head])
	if marksBlock {
		return resp.AppendIntegers(b, flag(l.assigned), -1)
	}
	if l.newBanMillis > 0 {
		return resp.AppendIntegers(b, flag(l.assigned), l.newBanMillis)
	}
	return append(b, ':', '0'+byte(flag(l.assigned)), '\r', '\n', ':', '0', '\r', '\n')
}
