package server

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/keyrule"
)

// This file defines how a batch stores the calls with several limits, CL.MTHROTTLE and CL.MPROBE: their requests, one for each
// limit, lie one after the other, and a call has its part of them.
//
// The call joins a batch as CL.THROTTLE does: its limits are parsed when it arrives, so that its keys can be announced with
// those of the other calls.

const (
	// usualLimits is the most limits that nearly all calls have.
	usualLimits = 8
	// keptRequests is how many requests a batch keeps memory for.
	keptRequests = usualLimits * batchCalls
)

// announceAll makes the engine preload the memory that looking up the keys needs.
func announceAll(e *engine.Engine, requests []engine.Request) {
	for i := range requests {
		e.Announce(&requests[i].Key)
	}
}

// severalWords returns a call as a command, reconstructed from its requests.
func severalWords(cmd *operation, requests []engine.Request) [][]byte {
	words := [][]byte{[]byte(cmd.Name)}
	for i := range requests {
		r := &requests[i]
		words = appendLimit(append(words, r.Key.Bytes), &r.Limit, r.Quantity)
	}
	return words
}

// appendLimit appends the words of a limit and a quantity.
func appendLimit(words [][]byte, limit *gcra.Limit, quantity int64) [][]byte {
	for _, word := range keyrule.AppendArguments(nil, nil, *limit, quantity)[1:] {
		words = append(words, []byte(word))
	}
	return words
}

// forgetRequests makes the memory ready for other calls.
func (b *batch) forgetRequests() {
	if len(b.requests) == 0 && b.checks.IsEmpty() {
		return
	}
	b.checks.Reset()
	for i := range b.calls {
		b.calls[i].several, b.calls[i].check = nil, nil
	}
	if cap(b.requests) > keptRequests {
		b.requests = nil
	}
	clear(b.requests)
	b.requests = b.requests[:0]
}
