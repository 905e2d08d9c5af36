package shard

import "time"

// SetMinTTL keeps limits that are whole again within minTTL out of the log, also out of a later one:
// see engine.SkipShortLived. If that is less than before, the log gets what was skipped. The caller
// must have all shards.
func (s *Set) SetMinTTL(minTTL time.Duration) {
	for _, shard := range s.shards {
		if minTTL < shard.minTTL {
			shard.writeSkipped()
		}
		if shard.minTTL = minTTL; shard.journal != nil {
			shard.Engine().SkipShortLived(shard.journal, int64(minTTL))
		}
	}
}

// WriteSkipped gives the log what SetMinTTL has kept from it. It may wait for the
// disk, and the caller must still hand the rest over. The caller must have all shards.
func (s *Set) WriteSkipped() {
	for _, shard := range s.shards {
		shard.writeSkipped()
	}
}

func (s *Shard) writeSkipped() {
	if s.journal != nil {
		s.engine.TellSkipped(s.journal.FlushIfFull)
	}
}
