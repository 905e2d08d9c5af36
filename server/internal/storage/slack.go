package storage

import (
	"time"

	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/persistence"
)

// This file gives the AOF the calls that aof-slack-percent has kept from it. Nothing records which
// counters those are, so that takes a copy of them all.

// ApplySkipping makes the shards follow aof-min-ttl and aof-slack-percent. Under sync-replicas nothing
// is skipped: a restarted master resyncs its replicas from its AOF, whose replication offset says that it
// lacks no change. The caller has all shards.
func (s *Store) ApplySkipping() {
	minTTL, slackPercent := skippingOf(s.Config())
	s.Shards.SetMinTTL(minTTL)
	s.Shards.SetSlack(slackPercent)
}

func skippingOf(c *config.Config) (minTTL time.Duration, slackPercent float64) {
	if c.SyncReplicas > 0 {
		return 0, 0
	}
	return time.Duration(c.AOFMinTTLSeconds) * time.Second, c.AOFSlackPercent
}

// CountsChanged says that limits may have lower counts now, and thus less slack than their counters have
// used. A rewrite in the background then writes those out.
func (s *Store) CountsChanged() {
	if _, slackPercent := skippingOf(s.Config()); slackPercent > 0 && s.AOF() != nil {
		s.countChanges.Add(1)
	}
}

// isSlackRewriteDue reports whether a rewrite has yet to make up for CountsChanged, and may begin.
func (s *Store) isSlackRewriteDue(aof *persistence.Log, nowNanos int64) bool {
	return s.countChanges.Load() > s.rewrittenChanges.Load() && aof.MayRewrite(nowNanos)
}

// writeSkipped gives the AOF all that was skipped, before a shutdown. A new base takes half the room of
// a record for each counter, and loads several times as fast. Records must do if a rewrite is under way,
// fails, or is turned off. Nothing else may use the shards.
func (s *Store) writeSkipped(aof *persistence.Log) {
	if s.Shards.HasSlack() && s.Config().AutoAOFRewritePercentage > 0 {
		s.Log.Notice("Rewriting the AOF before exiting, with the calls that aof-slack-percent has skipped.")
		s.Shards.HandOverRest() // older records must not follow the base
		if s.rewriteAtOnce(aof) == nil {
			s.Shards.ForgetSlack()
		}
	}
	s.Shards.WriteSkipped()
	s.Shards.HandOverRest()
}
