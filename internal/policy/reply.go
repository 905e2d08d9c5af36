package policy

import (
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/resp"
)

// The head of a limit's array in the reply to CL.CHECK, with which Reply begins, and the one for a call
// of triples, whose index follows the other elements.
const (
	ReplyHead       = "*12\r\n"
	TripleReplyHead = "*13\r\n"
)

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
	text := rule.AtMidnight().String() // nor can they read the time of a billing day
	if rule.Concurrent {               // a client must know how often to renew
		text += " lease " + notation.FormatDuration(l.Lease)
	}
	w := resp.Writer{Buf: append(b, ReplyHead...)}
	for _, field := range []string{l.Policy, l.Name, text, fail} {
		w.BulkString(field)
	}
	if l.NeverRefuses {
		w.Int(1)
	} else {
		w.Int(0)
	}
	return w.Buf
}
