package storage

import "time"

// ApplySkipping makes the shards follow aof-min-ttl. The caller has all shards.
func (s *Store) ApplySkipping() {
	c := s.Config()
	minTTL := time.Duration(c.AOFMinTTLSeconds) * time.Second
	if c.WritesEveryCall() != "" {
		minTTL = 0
	}
	s.Shards.SetMinTTL(minTTL)
}
