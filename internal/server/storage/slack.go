package storage

import (
	"errors"
	"time"

	"github.com/cellserver/cellserver/persistence"
)

// This file gives the AOF the calls that aof-slack-percent has kept from it. Nothing records which
// counters those are, so that takes a copy of them all.

// ApplySkipping makes the shards follow aof-min-ttl and aof-slack-percent. The caller has all shards.
func (s *Store) ApplySkipping() {
	c := s.Config()
	minTTL, slackPercent := time.Duration(c.AOFMinTTLSeconds)*time.Second, c.AOFSlackPercent
	if c.WritesEveryCall() != "" {
		minTTL, slackPercent = 0, 0
	}
	s.Shards.SetMinTTL(minTTL)
	s.Shards.SetSlack(slackPercent)
}

// CountsChanged says that limits may have or get lower counts without their counters being written: the
// policies have changed, or the server has become a replica, whose master changes the plans. A rewrite in
// the background then writes all counters.
func (s *Store) CountsChanged() { s.countChanges.Add(1) }

// isSlackRewriteDue reports whether a rewrite has yet to make up for CountsChanged, and may begin.
func (s *Store) isSlackRewriteDue(aof *persistence.Log, nowNanos int64) (isDue bool) {
	changes := s.countChanges.Load()
	if changes <= s.rewrittenChanges.Load() || !aof.MayRewrite(nowNanos) {
		return false
	}
	for _, i := range s.Shards.All() {
		if s.BetweenPasses(i, func() { isDue = isDue || s.Shards.At(i).Engine().HasSlack() }) != nil {
			return false
		}
	}
	if !isDue {
		s.rewrittenChanges.Store(changes)
	}
	return isDue
}

// rewriteSlack makes a new base with the calls that aof-slack-percent has skipped, before a shutdown. That
// takes less room than a record for each counter, and loads several times as fast. It does nothing if a
// rewrite is under way or rewrites are turned off, and the caller must then have those records written.
// Nothing else may use the shards.
func (s *Store) rewriteSlack(aof *persistence.Log) error {
	if !s.Shards.HasSlack() || s.Config().AutoAOFRewritePercentage == 0 {
		return nil
	}
	s.Log.Notice("Writing the calls that aof-slack-percent has skipped.")
	s.Shards.HandOverRest() // older records must not follow the base
	switch err := s.rewriteAtOnce(aof); {
	case err == nil:
		s.Shards.ForgetSlack()
	case !errors.Is(err, persistence.ErrRewriting):
		return err
	}
	return nil
}
