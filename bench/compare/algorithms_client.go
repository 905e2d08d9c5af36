package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/respclient"
)

// algorithmsLoad is the load of every measurement in mode algorithms.
var algorithmsLoad = load{depth: 16, clients: 50}

// replyLimit is how long the replies to one pipeline may take.
const replyLimit = 30 * time.Second

// A stepper makes calls on a server's keys, of any command, and knows each reply beforehand.
// It serves all connections from one thread, a full pipeline at a time.
type stepper struct {
	conns  []*conn
	keys   []int32
	random *rand.Rand

	policies int32 // over how many the keys are spread, where a step has anyPolicy
	atOnce   int   // so many keys take all steps before the next ones begin; 0: all
}

// newStepper connects to the server. The connections close when the context ends.
func newStepper(ctx context.Context, s *server, keys int) (*stepper, error) {
	st := &stepper{keys: make([]int32, keys), random: rand.New(rand.NewPCG(1, 2))}
	for i := range st.keys {
		st.keys[i] = int32(i)
	}
	for range algorithmsLoad.clients {
		c, err := dial(ctx, s.port)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { c.Close() })
		st.conns = append(st.conns, c)
	}
	return st, nil
}

// run takes the steps one after the other. Each visits the keys in a new order, so that neither
// server finds a key next to the previous one in its memory.
func (st *stepper) run(steps ...step) error {
	if st.atOnce > 0 {
		st.random.Shuffle(len(st.keys), func(i, j int) { st.keys[i], st.keys[j] = st.keys[j], st.keys[i] })
		some := *st
		some.atOnce = 0
		for some.keys = range slices.Chunk(st.keys, st.atOnce) {
			if err := some.run(steps...); err != nil {
				return err
			}
		}
		return nil
	}
	for _, s := range steps {
		st.random.Shuffle(len(st.keys), func(i, j int) { st.keys[i], st.keys[j] = st.keys[j], st.keys[i] })
		if err := st.take(s); err != nil {
			return fmt.Errorf("%.80q: %w", s.words, err)
		}
	}
	return nil
}

func (st *stepper) take(s step) error {
	request := respclient.Append(nil, s.words...)
	keyEnds, policyEnds := endsOf(request, anyKey), endsOf(request, anyPolicy)
	due := make([]int, len(st.conns)) // replies, by connection
	var out []byte
	for unsent, unread := st.keys, len(st.keys); unread > 0; {
		for i, c := range st.conns {
			for ; due[i] > 0; due[i]-- {
				if err := c.expect(s.reply); err != nil {
					return err
				}
				unread--
			}
			if due[i] = min(algorithmsLoad.depth, len(unsent)); due[i] == 0 {
				continue
			}
			out = out[:0]
			for _, key := range unsent[:due[i]] {
				start := len(out)
				out = append(out, request...)
				for _, end := range keyEnds {
					putDigits(out[:start+end], key)
				}
				for _, end := range policyEnds {
					putDigits(out[:start+end], key%max(1, st.policies))
				}
			}
			unsent = unsent[due[i]:]
			if err := c.SetDeadline(time.Now().Add(replyLimit)); err != nil {
				return err
			}
			if _, err := c.Write(out); err != nil {
				return err
			}
		}
	}
	return nil
}

// endsOf returns where each occurrence of a word in a request ends.
func endsOf(request []byte, word string) (ends []int) {
	for at := range request {
		if bytes.HasPrefix(request[at:], []byte(word)) {
			ends = append(ends, at+len(word))
		}
	}
	return ends
}

// putDigits writes a number over the zeros at the end of text.
func putDigits(text []byte, n int32) {
	for at := len(text) - 1; n > 0; n, at = n/10, at-1 {
		text[at] = '0' + byte(n%10)
	}
}

// expect reads a reply that must begin with those bytes. It allocates only if it doesn't.
func (c *conn) expect(beginning string) error {
	for n := 0; n < len(beginning); {
		// Waiting for all bytes at once would hang on a wrong reply that is shorter.
		n = min(len(beginning), max(n+1, c.In.Buffered()))
		got, err := c.In.Peek(n)
		if err != nil {
			return err
		}
		if string(got) != beginning[:n] {
			reply, err := respclient.Read(c.In)
			if err != nil {
				return err
			}
			return fmt.Errorf("the reply is %v, and should begin with %q", reply, beginning)
		}
	}
	return respclient.Skip(c.In)
}
