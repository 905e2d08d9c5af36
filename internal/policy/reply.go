package policy

import (
	"github.com/cellserver/cellserver/internal/notation"
	"github.com/cellserver/cellserver/resp"
)

// replyElements is the length of a limit's array in the reply to CL.CHECK.
const replyElements = 12

// appendReply appends the limit's Reply. rule is its Rule with the extra.
func (l *Limit) appendReply(b []byte, rule notation.Rule) []byte {
	// Released clients cannot read a rule of 0 or unlimited, so replies have the nearest that they can.
	// In an outage they would admit a call under a rule of 1, unless it fails closed.
	fail := l.Fail
	if rule.Unlimited = false; rule.Count == 0 {
		if rule = rule.WithCount(1); fail == "local" {
			fail = "closed"
		}
	}
	w := resp.Writer{Buf: b}
	w.Array(replyElements)
	for _, field := range []string{l.Policy, l.Name, rule.String(), fail} {
		w.BulkString(field)
	}
	if l.NeverRefuses {
		w.Int(1)
	} else {
		w.Int(0)
	}
	return w.Buf
}
