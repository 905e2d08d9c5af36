package policycmd

import (
	"strconv"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/resp"
)

// writeReply appends the reply to CL.CHECK or CL.CHARGE: [status, decisive, retry_after_ms, limits]. Each
// limit has its fixed part, then limited, limit, remaining, retry_ms, reset_ms, assigned and ban_ms.
func (c *Check) writeReply(out *resp.Writer, v *verdict, decisions []gcra.Decision) {
	b := resp.AppendIntegers(append(out.Buf, "*4\r\n"...), int64(v.status), int64(v.decisive), v.retryAfter())
	if n := len(c.limits); n < 10 {
		b = append(b, '*', '0'+byte(n), '\r', '\n')
	} else {
		b = append(strconv.AppendInt(append(b, '*'), int64(n), 10), "\r\n"...)
	}
	for i := range c.limits {
		l, d := &c.limits[i], &decisions[i]
		if d.Limited && l.Rule.Unlimited {
			d.Limited, d.RetryAfter = false, -1
		}
		b = resp.AppendIntegers(append(b, l.Reply...), flag(d.Limited), d.Limit, d.Remaining, d.RetryAfter, d.ResetAfter)
		if l.startsBan {
			b = resp.AppendIntegers(b, flag(l.assigned), l.Ban.Milliseconds())
		} else {
			b = append(b, ':', '0'+byte(flag(l.assigned)), '\r', '\n', ':', '0', '\r', '\n')
		}
	}
	out.Buf = b
}
