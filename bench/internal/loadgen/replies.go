package loadgen

import (
	"errors"
	"fmt"
)

var (
	errIncomplete = errors.New("incomplete")
	errWrong      = errors.New("wrong")
)

// A checker reads the replies to calls of one form, and adds them up.
type checker struct {
	form Form
	seen totals
}

// next checks the reply that in begins with and returns its length, or 0 if it is not complete.
func (c *checker) next(in []byte) (int, error) {
	r := reader{in: in}
	var limited, remaining int64
	if c.form.Limits == 0 {
		limited, remaining = c.decision(&r)
	} else {
		limited, remaining = c.decisions(&r)
	}
	switch r.err {
	case errIncomplete:
		return 0, nil
	case errWrong:
		return 0, fmt.Errorf("wrong reply to %s: %.200q", c.form.Words[0], in)
	}
	if limited == 0 {
		c.seen.allowed++
		if c.form.Quantity > 1 {
			remaining /= c.form.Quantity
		}
		c.seen.remaining += remaining
	}
	return r.at, nil
}

// decision reads a reply to CL.THROTTLE.
func (c *checker) decision(r *reader) (limited, remaining int64) {
	r.require(r.integer('*') == 5)
	limited, limit, remaining := r.integer(':'), r.integer(':'), r.integer(':')
	retryAfter, resetAfter := r.integer(':'), r.integer(':')
	r.require(limit == c.form.Limit && remaining >= 0 && remaining <= limit && resetAfter >= 0)
	r.require(limited == 0 && retryAfter == -1 || limited == 1 && retryAfter >= -1)
	return limited, remaining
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
		one, left := c.decision(r)
		r.require(i == 0 || left == remaining)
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
