package server

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/resp"
)

// This file connects CL.MCHECK, CL.RESERVE and CL.SETTLE to loops and batches.

// onTriples makes the handler of one of them. A caller has the shard of its hash slot, whether it is an
// identity or a key, so these commands find their shards as any other does.
func onTriples(verb policycmd.Verb, arguments string) handler {
	return handler{
		verb: verb, arguments: arguments,
		parse: func(s *Server, b *batch, c *call) (err error) {
			c.check, err = s.policies.PrepareTriples(b.checks.AddRequest(), c.key.DB, c.args, verb)
			return err
		},
		keyed: func(s *Server, c *call, w *resp.Writer) {
			call := policycmd.Call{Key: c.key, Args: c.args, Prepared: c.check}
			if err := s.policies.Triples(verb, call, w); err != nil {
				w.Error(err.Error())
			}
		},
	}
}

// appendKeysOfTriples is appendStoredKeys for these commands. It appends each key once.
func appendKeysOfTriples(keys [][]byte, verb policycmd.Verb, words [][]byte) [][]byte {
	first := len(keys)
	verb.Names(words, func(name []byte, isIdentity bool) {
		if isIdentity {
			name = policy.AppendPrefix(nil, name)
		}
		keys = append(keys, name)
	})
	slices.SortFunc(keys[first:], bytes.Compare)
	return keys[:first+len(slices.CompactFunc(keys[first:], bytes.Equal))]
}

// closeRecords finishes the settlements that have left out a caller on another shard. A loop calls it
// before each pass and each batch, so a client that has the reply to one finds its places free.
func (l *loop) closeRecords() {
	if s := l.server; s.policies.HasUnclosed() {
		l.exclusively(s.shards.All(), func() { s.policies.CloseRecords(!s.refusesWrites()) })
	}
}
