package store

import (
	"errors"
	"strings"

	"github.com/redis/rueidis"
)

// PolicyIntegers is the number of integers that Wait returns for a Call with Policy: the status, the
// index of the decisive limit, and the wait in milliseconds.
const PolicyIntegers = 3

// A PolicyLimit is one limit in the reply to CL.CHECK or one of its kin.
type PolicyLimit struct {
	Policy, Name, Rule, Fail string
	Shadow                   bool
	Figures                  [5]int64 // as from CL.PTHROTTLE
	Assigned                 bool     // it comes from the identity's own assignments

	// BanMillis is the length of the ban that this limit has just started, or 0. It is -1 in a
	// reply to triples for a blocked caller.
	BanMillis int64

	// Triple is the index of the limit's triple, or -1 if the command has none.
	Triple int
}

// IsZero reports whether the count is 0. Rule then has a count of 1, which every client can read.
func (l *PolicyLimit) IsZero() bool { return l.Figures[1] == 0 }

// Limits returns the limits in the reply to a Call with Policy, once Wait has succeeded.
func (c *Call) Limits() []PolicyLimit { return c.limits }

// readPolicyReply ignores elements that a later server adds to the reply or to a limit.
func (c *Call) readPolicyReply(message *rueidis.RedisMessage) error {
	reply := elementsOf(message)
	for range PolicyIntegers {
		c.reply = append(c.reply, reply.integer())
	}
	limits := elementsOf(reply.next())
	for len(limits.rest) > 0 {
		e := elementsOf(limits.next())
		limit := PolicyLimit{Policy: e.text(), Name: e.text(), Rule: e.text(), Fail: e.text(), Shadow: e.integer() != 0}
		for i := range limit.Figures {
			limit.Figures[i] = e.integer()
		}
		limit.Assigned, limit.BanMillis = e.integer() != 0, e.integer()
		if limit.Triple = -1; c.Triples > 0 {
			limit.Triple = int(e.integer())
		}
		if e.faulty {
			return errReply
		}
		c.limits = append(c.limits, limit)
	}
	if reply.faulty || limits.faulty {
		return errReply
	}
	return nil
}

// elements reads an array from its start. An element that is missing, or of another type, reads as
// zero and makes it faulty.
type elements struct {
	rest   []rueidis.RedisMessage
	faulty bool
}

func elementsOf(message *rueidis.RedisMessage) elements {
	if message == nil {
		return elements{faulty: true}
	}
	rest, err := message.ToArray()
	return elements{rest, err != nil}
}

func (e *elements) next() (message *rueidis.RedisMessage) {
	if len(e.rest) > 0 {
		message, e.rest = &e.rest[0], e.rest[1:]
	}
	return message
}

func (e *elements) integer() (n int64) {
	if message := e.next(); message != nil && message.IsInt64() {
		n, _ = message.ToInt64()
	} else {
		e.faulty = true
	}
	return n
}

func (e *elements) text() (text string) {
	if message := e.next(); message != nil && message.IsString() {
		text, _ = message.ToString()
	} else {
		e.faulty = true
	}
	return text
}

const (
	unknownPolicy = "ERR unknown policy '"
	needsReserve  = "ERR the policy '"

	maxQuotedBytes = 128 // of a name in an error reply
)

// NeedsReserve reports whether err says that a policy limits requests in flight.
func NeedsReserve(err error) bool { return Replied(err, needsReserve) }

// NeedsReserveError returns such an error, for a command that the server has not rejected itself.
func NeedsReserveError(policy string) error {
	return ReplyError(needsReserve + policy + "' limits requests in flight, so only Reserve can use it")
}

// RejectedPolicy returns the PolicyID of the policy that err says the server lacks, or takes only in
// CL.RESERVE. For any other error it returns "".
func RejectedPolicy(err error) string {
	if !Replied(err, unknownPolicy) && !NeedsReserve(err) {
		return ""
	}
	reply, _ := errors.AsType[ReplyError](err)
	_, name, _ := strings.Cut(string(reply), "'")
	return PolicyID(name[:max(strings.LastIndexByte(name, '\''), 0)])
}

// RejectsPolicy reports whether RejectedPolicy is the one with this name, in lower case.
func RejectsPolicy(err error, name string) bool { return RejectedPolicy(err) == PolicyID(name) }

// PolicyID returns what an error reply preserves of a policy's name. A triple has a space for a slash.
func PolicyID(name string) string {
	return strings.ReplaceAll(name[:min(len(name), maxQuotedBytes)], " ", "/")
}
