package policycmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// Reset answers CL.RESET id [policy [BAN | limit used]]. It also removes counters that no longer apply, so that no
// later plan, override or edit of the file brings usage back. Without a policy, it also removes a value
// that is in the place of the assignments, and fails every other command.
func (s *Service) Reset(call Call, out *resp.Writer) error {
	if len(call.Args) == 5 {
		return s.setUsage(call, out)
	}
	onlyBan := len(call.Args) == 4 && argv.Is(call.Args[3], "BAN")
	if onlyBan {
		call.Args = call.Args[:3]
	} else if len(call.Args) > 3 {
		return argv.ErrSyntax
	}
	e, w := s.on(&call.Key)
	c := &w.check
	as, _, err := s.openEach(e, w, call)
	var removed []string
	if err == errAssignments && len(c.parts) == 0 {
		removed = append(removed, "assignments: unreadable -> "+none)
		e.Delete(c.key)
	} else if err != nil {
		return err
	}
	only := ""
	if len(c.parts) > 0 {
		only = c.parts[0].policy.Name
	}
	if as.HasDueEnd(e.Now()) { // storing the assignments would forget those that have ended
		if as, err = s.catchUpPolicies(w, as); err != nil {
			return err
		}
	}
	kept := as
	if only == "" && len(as.WithoutNotes()) == 0 {
		kept = nil // no key may name a caller who has neither assignments nor usage
	}
	mayHaveHolds := !onlyBan && (!s.forgetHolds(e, &c.key, call.Args[1], only) || call.SlotMoves)
	remove := func(suffix string) {
		c.keyBytes = append(c.keyBytes[:len(c.key.Bytes)], suffix...)
		key := s.shards.Key(c.key.DB, c.keyBytes)
		kept = kept.Unpark(suffix)
		switch v, isLive := e.PeekValue(key); {
		case !isLive:
		case !strings.HasSuffix(suffix, policy.ResetSuffix):
			removed = append(removed, describeUsage(e, &key, suffix)+" -> "+none)
			e.Delete(key)
			if name, _, shape, _ := policykey.Split([]byte(suffix)); mayHaveHolds && shape != nil && string(shape) != policy.PlacesShape {
				s.storeResetTime(e, &c.key, string(name), v.ExpiryMillis)
			}
		case !mayHaveHolds:
			e.Delete(key)
		}
	}
	if onlyBan {
		remove(":" + only + ":ban")
	} else {
		e.EachSuffix(c.key.DB, c.key.Bytes, only, remove)
	}
	if len(kept) < len(as) {
		storeAssignments(e, c.key, kept)
	}
	if slices.Sort(removed); len(removed) > 0 {
		s.record("CL.RESET", call, removed)
	}
	out.Int(int64(len(removed)))
	return nil
}

// noteSuffixes tells the engine under which suffixes a call may store keys. Those of the file are
// told only once.
func (w *worker) noteSuffixes(c *Check) {
	e := w.shard.Engine()
	if w.noted != c.file {
		w.noted = c.file
		e.ReviewSuffixes() // each edit of a rule can leave one behind
		for _, p := range c.file.Policies {
			for _, l := range p.Lines() {
				e.Suffixes().Add(l.KeySuffix)
			}
		}
	}
	for i := 0; c.hasAssigned && i < len(c.limits); i++ {
		if l, key := c.limits[i].Limit, &c.requests[i].Key; l.IsAssigned && !e.Suffixes().Has(l.KeySuffix) && !e.Live(*key) {
			e.NoteKey(key)
		}
	}
}

// describeUsage tells what a live counter or ban holds.
func describeUsage(e *engine.Engine, key *engine.Key, suffix string) string {
	policyName, name, shape, _ := policykey.Split([]byte(suffix))
	if shape == nil {
		ban, _ := e.PeekValue(*key)
		return fmt.Sprintf("ban %s: until %s", quoteOdd(policyName), describeTime(ban.ExpiryMillis))
	}
	counter := "usage " + quoteOdd(policyName) + " " + quoteOdd(name) + " " + quoteOdd(shape)
	if string(shape) == policy.PlacesShape {
		if standing, err := e.PermitStanding(key, 0); err == nil {
			return fmt.Sprintf("%s: %d", counter, usedOf(standing))
		}
	} else if limit, ok := policy.LimitOfShape(string(shape)); ok {
		if standing, _, err := e.Standing(key, &limit); err == nil {
			return fmt.Sprintf("%s: %d", counter, usedOf(standing))
		}
	}
	return counter + ": unreadable"
}
