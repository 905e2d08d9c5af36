package server

import (
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands on limits that do not reply as CL.THROTTLE does. The engine makes the decisions.

// take answers CL.TAKE: CL.THROTTLE's reply, with the number of tokens taken in the first place.
func take(s *Server, c *call, w *resp.Writer) {
	limit, quantity, err := limitOfCall(c.command, c.args)
	var decision gcra.Decision
	if err == nil {
		err = s.shards.EngineOf(c.key).Take(&c.key, &limit, quantity, &decision)
	}
	if err != nil {
		w.Error(c.command.errorText(err))
		return
	}
	writeIntegers(w, decision.Taken, decision.Limit, decision.Remaining, decision.RetryAfter, decision.ResetAfter)
}

// scheduleCall answers CL.SCHEDULE key max_burst count period quantity max_wait_ms.
func scheduleCall(s *Server, c *call, w *resp.Writer) {
	var maxWaitMillis [1]int64
	var decision gcra.Decision
	limit, quantity, err := parseLimit(c.args[2:6], c.command.unit)
	if err == nil {
		err = parseIntegers(c.args[6:], maxWaitMillis[:])
	}
	if err == nil {
		err = s.shards.EngineOf(c.key).Schedule(&c.key, &limit, quantity, maxWaitMillis[0], &decision)
	}
	if err != nil {
		w.Error(c.command.errorText(err))
		return
	}
	writeIntegers(w, int64(count(decision.Limited)), decision.WaitMillis())
}

func writeIntegers(w *resp.Writer, integers ...int64) {
	w.Array(len(integers))
	for _, n := range integers {
		w.Int(n)
	}
}

// answerAll answers CL.MTHROTTLE key max_burst count period quantity [key max_burst count period quantity ...], and CL.MPROBE,
// which has the same arguments.
func answerAll(s *Server, c *call, w *resp.Writer) {
	var decisions []gcra.Decision
	var err error
	switch e := s.shards.EngineOf(c.key); {
	case c.several == nil || !areInShard(s, c.several, c.shard):
		var usual [usualLimits]gcra.Decision
		decisions, err = decideInTurn(s, c, usual[:0])
	case c.command.Has(command.Write):
		decisions, err = e.ThrottleAll(c.several)
	default:
		decisions, err = e.ProbeAll(c.several)
	}
	if err != nil {
		w.Error(c.command.errorText(err))
		return
	}
	decisive, retryAfterMillis := gcra.Decisive(decisions)
	w.Buf = resp.AppendThrottleAll(w.Buf, decisions[decisive].Limited, decisive, retryAfterMillis, len(decisions))
	for i := range decisions {
		d := &decisions[i]
		w.Buf = resp.AppendThrottle(w.Buf, d.Limited, d.Limit, d.Remaining, d.RetryAfter, d.ResetAfter)
	}
}

func areInShard(s *Server, requests []engine.Request, shard int) bool {
	for i := range requests {
		if s.shards.OfHash(requests[i].Key.Hash) != shard {
			return false
		}
	}
	return true
}

// decideInTurn decides a call whose keys may be in several shards, all of which the caller holds. So it does each step for all
// keys before the next step. It uses the memory of buffer if that is large enough.
func decideInTurn(s *Server, c *call, buffer []gcra.Decision) (decisions []gcra.Decision, err error) {
	requests := c.several
	if requests == nil {
		if requests, err = appendRequests(nil, s, c); err != nil {
			return nil, err
		}
	}
	if err := engine.CheckKeys(requests); err != nil {
		return nil, err
	}
	decisions, refused := slices.Grow(buffer, len(requests))[:len(requests)], false
	for i := range requests {
		r := &requests[i]
		if err := s.shards.EngineOf(r.Key).Decide(r, &decisions[i]); err != nil {
			return nil, err
		}
		refused = refused || decisions[i].Limited
	}
	lacksRoom := func(r engine.Request) bool { return !s.shards.EngineOf(r.Key).FindsRoom(&r) }
	if c.command.Has(command.Write) && !refused && slices.ContainsFunc(requests, lacksRoom) {
		return nil, engine.ErrNoRoom
	}
	for i := range requests {
		r := &requests[i]
		e := s.shards.EngineOf(r.Key)
		if refused {
			e.Refuse(r, &decisions[i])
		}
		if c.command.Has(command.Write) {
			e.CarryOut(r, &decisions[i])
		}
	}
	if c.command.Has(command.Write) && slices.ContainsFunc(requests, func(r engine.Request) bool { return r.Quantity > 0 }) {
		s.shards.EngineOf(c.key).CountCall(refused)
	}
	return decisions, nil
}
