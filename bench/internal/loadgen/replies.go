package loadgen

import (
	"bytes"
	"errors"
	"fmt"
)

var (
	errIncomplete = errors.New("incomplete")
	errWrong      = errors.New("wrong")
)

// A checker reads the replies to calls of one form, and adds them up.
type checker struct {
	form      Form
	beginning string // of all replies to a Step, whose rest is not checked
	seen      totals
	refused   int64
}

// next checks the reply that in begins with and returns its length, or 0 if it is not complete.
func (c *checker) next(in []byte) (int, error) {
	r := reader{in: in}
	var limited, remaining int64
	switch {
	case c.beginning != "":
		arrived := min(len(in), len(c.beginning))
		r.require(string(in[:arrived]) == c.beginning[:arrived])
		r.skip()
	case c.form.Policy != "":
		limited = c.verdict(&r)
	case c.form.Limits > 0:
		limited, remaining = c.decisions(&r)
	case c.form.Words[0] == "INCREX":
		r.require(r.integer('*') == 2)
		remaining = c.form.Limit - r.integer(':')
		if added := r.integer(':'); added == 0 {
			limited = 1
		}
	default:
		var limit int64
		r.require(r.integer('*') == 5)
		limited, limit, remaining = r.decision()
		r.require(limit == c.form.Limit)
	}
	switch r.err {
	case errIncomplete:
		return 0, nil
	case errWrong:
		return 0, fmt.Errorf("wrong reply to %s: %.200q", c.form.Words[0], in)
	}
	c.refused += limited
	if limited == 0 {
		c.seen.allowed++
		if c.form.Quantity > 1 {
			remaining /= c.form.Quantity
		}
		c.seen.remaining += remaining
	}
	return r.at, nil
}

// decision reads the five integers of a reply to CL.THROTTLE.
func (r *reader) decision() (limited, limit, remaining int64) {
	limited, limit, remaining = r.integer(':'), r.integer(':'), r.integer(':')
	retryAfter, resetAfter := r.integer(':'), r.integer(':')
	r.require(remaining >= 0 && remaining <= limit && resetAfter >= 0)
	r.require(limited == 0 && retryAfter == -1 || limited == 1 && retryAfter >= -1)
	return limited, limit, remaining
}

// verdict reads a reply to CL.CHECK.
func (c *checker) verdict(r *reader) (limited int64) {
	r.require(r.integer('*') == 4)
	limited = r.integer(':')
	r.integer(':') // the limit to report
	retryAfter := r.integer(':')
	r.require(limited == 1 || retryAfter == -1)
	r.require(r.integer('*') == 2)
	var anyLimited int64
	for _, want := range [...]int64{c.form.Limit, MonthLimit} {
		r.require(r.integer('*') == 12)
		for range 4 { // policy, name, rule and failure mode
			r.skipText()
		}
		r.require(r.integer(':') == 0) // no shadow limit
		one, limit, _ := r.decision()
		r.require(limit == want)
		r.require(r.integer(':') == 0) // no assignment
		r.require(r.integer(':') == 0) // no ban
		anyLimited |= one
	}
	r.require(limited == anyLimited)
	return limited
}

// decisions reads a reply to CL.MTHROTTLE. The keys of a call are always used together, so they
// have the same number of tokens.
func (c *checker) decisions(r *reader) (limited, remaining int64) {
	r.require(r.integer('*') == 4)
	limited, decisive, retryAfter := r.integer(':'), r.integer(':'), r.integer(':')
	r.require(decisive >= 0 && decisive < int64(c.form.Limits) && (limited == 1 || retryAfter == -1))
	r.require(r.integer('*') == int64(c.form.Limits))
	var anyLimited int64
	for i := range c.form.Limits {
		r.require(r.integer('*') == 5)
		one, limit, left := r.decision()
		r.require(limit == c.form.Limit && (i == 0 || left == remaining))
		anyLimited, remaining = anyLimited|one, left
	}
	r.require(limited == anyLimited)
	return limited, remaining
}

// A reader reads lines of RESP. It keeps the first error.
type reader struct {
	in  []byte
	at  int
	err error
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *reader) require(ok bool) {
	if !ok {
		r.fail(errWrong)
	}
}

// skip reads a reply that consists of arrays, integers, strings and nulls.
func (r *reader) skip() {
	switch rest := r.in[r.at:]; {
	case len(rest) == 0:
		r.fail(errIncomplete)
	case rest[0] == '*':
		for n := r.integer('*'); n > 0 && r.err == nil; n-- {
			r.skip()
		}
	case bytes.HasPrefix(rest, []byte("$-")):
		r.integer('$')
	case rest[0] == '$':
		r.skipText()
	case rest[0] == '+':
		end := bytes.IndexByte(rest, '\n')
		if end < 0 {
			r.fail(errIncomplete)
		}
		r.at += end + 1
	default:
		r.integer(':')
	}
}

// skipText reads a bulk string.
func (r *reader) skipText() {
	length := r.integer('$')
	switch {
	case length < 0:
		r.fail(errWrong)
	case length+2 > int64(len(r.in)-r.at):
		r.fail(errIncomplete)
	default:
		r.at += int(length) + 2
	}
}

// integer reads a line with an integer behind the given byte.
func (r *reader) integer(kind byte) (n int64) {
	in, at := r.in, r.at
	if len(in)-at < len(":0\r\n") {
		r.fail(errIncomplete)
		return 0
	}
	sign, first := int64(1), at+1
	if in[first] == '-' {
		sign, first = -1, first+1
	}
	end := first
	for ; end < len(in) && in[end]-'0' <= 9; end++ {
		n = n*10 + int64(in[end]-'0')
	}
	switch {
	case in[at] != kind || end == first:
		r.fail(errWrong)
	case end+2 > len(in):
		r.fail(errIncomplete)
	case in[end] != '\r' || in[end+1] != '\n':
		r.fail(errWrong)
	default:
		r.at = end + 2
	}
	return sign * n
}
