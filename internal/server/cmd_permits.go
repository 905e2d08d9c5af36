package server

import (
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands that limit concurrency. The engine makes the decisions.

// acquire answers CL.ACQUIRE key limit ttl_ms id.
func acquire(s *Server, c *call, w *resp.Writer) {
	var integers [2]int64
	var grant engine.Grant
	err := parseIntegers(c.args[2:4], integers[:])
	limit, ttlMillis := integers[0], integers[1]
	if err == nil {
		grant, err = s.shards.EngineOf(c.key).Acquire(&c.key, limit, ttlMillis, c.args[4])
	}
	if err != nil {
		w.Error(c.command.errorText(err))
		return
	}
	s.shards.EngineOf(c.key).CountCall(grant.Refused)
	writeIntegers(w, int64(count(grant.Refused)), limit, grant.InFlight, grant.RetryAfterMillis)
}

// renew answers CL.RENEW key ttl_ms id.
func renew(s *Server, c *call, w *resp.Writer) {
	var ttlMillis [1]int64
	held, err := false, parseIntegers(c.args[2:3], ttlMillis[:])
	if err == nil {
		held, err = s.shards.EngineOf(c.key).Renew(&c.key, ttlMillis[0], c.args[3])
	}
	writeHeld(c, w, held, err)
}

// releasePermit answers CL.RELEASE key id.
func releasePermit(s *Server, c *call, w *resp.Writer) {
	held, err := s.shards.EngineOf(c.key).Release(&c.key, c.args[2])
	writeHeld(c, w, held, err)
}

func writeHeld(c *call, w *resp.Writer, held bool, err error) {
	if err != nil {
		w.Error(c.command.errorText(err))
	} else {
		w.Int(int64(count(held)))
	}
}
