package engine

import (
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/keyspace"
)

func TestLevelAfterACall(t *testing.T) {
	const minute, day = 60, 86400
	for _, c := range []struct {
		keepsLong        bool
		period, quantity int64
		want             eviction.Level
	}{
		{false, minute, 1, eviction.Little},
		{false, day, 1, eviction.Little},
		{false, day, 60, eviction.Half},
		{true, minute, 1, eviction.Little | eviction.Short},
		{true, minute, 60, eviction.Half | eviction.Short},
		{true, day, 60, eviction.Unknown},
	} {
		hasher := keyspace.NewHasher()
		e, key := New(hasher), Key{Hash: hasher.Sum([]byte("k")), Bytes: []byte("k")}
		e.Advance(1e18)
		e.KeepLongLimits(c.keepsLong)
		limit := gcra.Limit{MaxBurst: 99, Count: 100, Period: c.period}
		if err := e.Throttle(&key, &limit, c.quantity, new(gcra.Decision)); err != nil {
			t.Fatal(err)
		}
		if got := e.LevelOf(key); got != c.want {
			t.Errorf("%+v: the level is %d", c, got)
		}
	}
}
