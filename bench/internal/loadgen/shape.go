package loadgen

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// A Shape is what a client sends around its calls. The zero value is the call alone.
type Shape struct {
	// Script is the SHA1 of a script that gets the call's key and arguments, and makes the call.
	Script string
	// Transaction is the number of calls between MULTI and EXEC. It must divide a pipeline's depth.
	Transaction int
}

// SetShape sets the shape of the calls in later runs of Closed.
func (g *Generator) SetShape(shape Shape) {
	words := g.replies.form.Words
	if shape.Script != "" {
		words = slices.Concat([]string{"EVALSHA", shape.Script, "1"}, words[1:])
	}
	g.calls.usual = newTemplate(words, g.calls.namespace)
	g.transaction = shape.Transaction
	g.queued = fmt.Appendf(nil, "+OK\r\n%s*%d\r\n", strings.Repeat("+QUEUED\r\n", g.transaction), g.transaction)
}

// appendCalls appends n calls in the generator's shape.
func (g *Generator) appendCalls(dst []byte, n int) []byte {
	if g.transaction == 0 {
		return g.calls.append(dst, n)
	}
	for range n / g.transaction {
		dst = append(dst, "*1\r\n$5\r\nMULTI\r\n"...)
		dst = g.calls.append(dst, g.transaction)
		dst = append(dst, "*1\r\n$4\r\nEXEC\r\n"...)
	}
	return dst
}

// nextReply is checker.next for the call at a position of its pipeline. The reply to the first call
// of a transaction includes all that comes before it.
func (g *Generator) nextReply(in []byte, position int) (int, error) {
	if g.transaction == 0 || position%g.transaction != 0 {
		return g.replies.next(in)
	}
	head, err := expect(in, g.queued)
	if head == 0 {
		return 0, err
	}
	n, err := g.replies.next(in[head:])
	if n == 0 {
		return 0, err
	}
	return head + n, nil
}

// expect returns the length of want if in begins with it, and 0 if it has not arrived completely.
func expect(in, want []byte) (int, error) {
	switch {
	case bytes.HasPrefix(in, want):
		return len(want), nil
	case bytes.HasPrefix(want, in):
		return 0, nil
	}
	return 0, fmt.Errorf("wrong reply %.200q, want %q", in, want)
}
