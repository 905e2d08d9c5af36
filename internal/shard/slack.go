package shard

import "slices"

// SetSlack lets the log, also a later one, lack that percentage of the count of each window and
// sliding counter: see engine.SetSlack. If that is less than before, the log gets what was skipped. The
// caller must have all shards.
func (s *Set) SetSlack(percent float64) {
	for _, shard := range s.shards {
		if percent < shard.slackPercent && shard.Engine().HasSlack() {
			shard.writeSkipped()
		}
		if shard.slackPercent = percent; shard.journal != nil {
			shard.Engine().SetSlack(percent)
		}
	}
}

// HasSlack reports whether the log may lack calls because of SetSlack. The caller must have all shards.
func (s *Set) HasSlack() bool {
	return slices.ContainsFunc(s.shards, func(shard *Shard) bool { return shard.Engine().HasSlack() })
}

// ForgetSlack says that the log has a new base, and that no key has changed since that was begun. The
// caller must have all shards.
func (s *Set) ForgetSlack() {
	for _, shard := range s.shards {
		shard.Engine().ForgetSlack()
	}
}
