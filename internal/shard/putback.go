package shard

import (
	"bytes"
	"time"

	"github.com/cellserver/cellserver/internal/policy/policykey"
)

// putBack returns a TAT as the sink stores it. That of a fixed window is the window's end plus its
// count, so moving it would erase the count. It stays, like any other date.
func (s *Sink) putBack(key []byte, tatNanos int64) int64 {
	if s.PutBackNanos == 0 || s.isWindow(key, tatNanos) {
		return tatNanos
	}
	return tatNanos - s.PutBackNanos
}

// isWindow is exact for a policy's keys. Other keys do not record their algorithm, so it takes those for
// windows that end just after a quarter of an hour, and not soon. One long bucket in 90,000 does that too.
func (s *Sink) isWindow(key []byte, tatNanos int64) bool {
	if prefix := policykey.Prefix(key); prefix != nil {
		if _, _, shape, ok := policykey.Split(key[len(prefix):]); ok {
			return bytes.HasPrefix(shape, []byte("w/"))
		}
	}
	const quarter, mostTokens = int64(15 * time.Minute), 10_000_000
	count := tatNanos % quarter
	return count > 0 && count <= mostTokens && tatNanos-s.PutBackFromNanos > quarter
}

// Rewind is Advance to an earlier time. The shards must have no key that was written by the later one.
func (s *Set) Rewind(nowNanos int64) {
	for _, shard := range s.shards {
		shard.Engine().Rewind(nowNanos)
	}
}
