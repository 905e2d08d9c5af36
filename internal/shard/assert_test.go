package shard

import (
	"testing"

	"github.com/cellserver/cellserver/internal/sys/invariants"
)

func TestLocksAreAsserted(t *testing.T) {
	wait := func(int) {}
	for name, test := range map[string]struct {
		shards  int
		use     func(s *Set)
		isWrong bool
	}{
		"with the lock":   {2, func(s *Set) { s.At(1).Lock(); s.At(1).Engine() }, false},
		"all taken":       {2, func(s *Set) { s.Exclusively(s.At(0), s.All(), wait, func() { s.Len(0) }) }, false},
		"the only one":    {1, func(s *Set) { s.Exclusively(s.At(0), s.All(), wait, func() { s.Len(0) }) }, false},
		"a load":          {2, func(s *Set) { s.NewLoad().Len(0) }, false},
		"only the owner":  {2, func(s *Set) { s.At(0).Engine() }, true},
		"only borrowed":   {2, func(s *Set) { s.At(1).Borrow(); s.At(1).HandOver(0) }, true},
		"another lock":    {2, func(s *Set) { s.At(0).Lock(); s.Len(0) }, true},
		"by a key":        {2, func(s *Set) { s.EngineOf(s.Key(0, nil)) }, true},
		"some taken":      {2, func(s *Set) { s.Exclusively(s.At(0), []int{1}, wait, func() { s.At(1).Engine() }) }, true},
		"after a step":    {2, func(s *Set) { s.Exclusively(s.At(0), s.All(), wait, func() {}); s.Len(0) }, true},
		"a lock was kept": {2, func(s *Set) { s.At(1).Lock(); s.Exclusively(s.At(0), s.All(), wait, func() {}) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := New(test.shards)
			s.RequireLocks(true)
			for _, other := range s.shards[1:] {
				other.Release()
			}
			defer func() {
				if got, want := recover(), test.isWrong && invariants.Enabled; (got != nil) != want {
					t.Errorf("panic: %v, want one: %t", got, want)
				}
			}()
			test.use(s)
		})
	}
}
