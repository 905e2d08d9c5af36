package policycmd

import (
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policykey"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
)

// Reset answers CL.RESET id [policy [BAN]]. It also removes counters that no longer apply, so that no
// later plan, override or edit of the file brings usage back.
func (s *Service) Reset(call Call, out *resp.Writer) error {
	onlyBan := len(call.Args) == 4 && argv.Is(call.Args[3], "BAN")
	if onlyBan {
		call.Args = call.Args[:3]
	} else if len(call.Args) > 3 {
		return argv.ErrSyntax
	}
	e, w := s.on(&call.Key)
	c := &w.check
	as, _, err := s.openEach(e, w, call)
	if err != nil {
		return err
	}
	only := ""
	if len(c.parts) > 0 {
		only = c.parts[0].policy.Name
	} else if len(as) > 0 && len(as.WithoutNotes()) == 0 {
		e.Delete(c.key) // no key may name a caller who has neither assignments nor usage
	}
	var removed []string
	remove := func(suffix string) {
		c.keyBytes = c.keyBytes[:len(c.key.Bytes)]
		var key engine.Key
		if s.setKey(&key, c, suffix); e.Live(key) {
			removed = append(removed, describeUsage(e, &key, suffix)+" -> "+none)
			e.Delete(key)
		}
	}
	switch {
	case onlyBan:
		remove(":" + only + ":ban")
	case e.Suffixes().IsIncomplete():
		w.searchSuffixes(e, &c.key).Each(only, remove)
	default:
		e.Suffixes().Each(only, remove)
	}
	if !onlyBan {
		s.forgetHolds(e, &c.key, call.Args[1], only)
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
		for _, p := range c.file.Policies {
			for _, l := range p.Lines() {
				e.Suffixes().Add(l.KeySuffix)
			}
		}
	}
	for i := 0; c.hasAssigned && i < len(c.limits); i++ {
		if l := c.limits[i].Limit; l.IsAssigned {
			e.Suffixes().Add(l.KeySuffix)
		}
	}
}

// searchSuffixes returns the suffixes of one identity by going through all keys of the shard. It also
// drops from the engine's set those that no key has any more, so that the next call need not search.
func (w *worker) searchSuffixes(e *engine.Engine, prefix *engine.Key) *policykey.Suffixes {
	var own, all policykey.Suffixes
	for db := range engine.Databases {
		e.EachValue(db, func(key []byte, _ engine.Value) {
			if all.AddKey(key); db == prefix.DB && string(policykey.Prefix(key)) == string(prefix.Bytes) {
				own.AddKey(key)
			}
		})
	}
	*e.Suffixes(), w.noted = all, nil
	return &own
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
