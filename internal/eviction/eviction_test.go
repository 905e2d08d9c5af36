package eviction

import (
	"math"
	"testing"
)

func TestLevelOf(t *testing.T) {
	for _, test := range []struct {
		limit, used int64
		want        Level
	}{
		{100, 9, Little}, {100, 10, Some}, {100, 49, Some}, {100, 50, Half}, {100, 100, Half}, {101, 10, Little},
		{3, 1, Little}, {5, 2, Some}, {5, 3, Half}, {2, 1, Half}, {1, 1, Half}, {0, 0, Half},
		{math.MaxInt64, 1 << 59, Little}, {math.MaxInt64, 1 << 61, Some}, {math.MaxInt64, math.MaxInt64, Half},
	} {
		if got := LevelOf(test.limit, test.limit-test.used); got != test.want {
			t.Errorf("%d of %d: level %d, want %d", test.used, test.limit, got, test.want)
		}
	}
}

type sizes map[Kind]int64

func (s sizes) census() *Census {
	var sample Sample
	for kind, bytes := range s {
		for spent := range int64(5) {
			sample.Add(kind, spent, bytes)
		}
	}
	return sample.Census()
}

func TestChoose(t *testing.T) {
	little, some, bans, budgets, loaded := Kind{1, 0, Little}, Kind{1, 0, Some}, Kind{2, 0, Half}, Kind{3, 1, Half}, Kind{3, 1, Unknown}
	for name, test := range map[string]struct {
		own, other sizes
		uncounted  int64
		want       Kind // the zero Kind: none
	}{
		"little goes first":            {own: sizes{little: 9, some: 41, budgets: 50}, want: little},
		"but keeps a twelfth":          {own: sizes{little: 8, some: 26, budgets: 66}, want: some},
		"and some a quarter":           {own: sizes{little: 8, some: 25, bans: 30, budgets: 37}, want: budgets},
		"unknown is like half":         {own: sizes{loaded: 60, bans: 40}, want: loaded},
		"flood on another shard":       {own: sizes{little: 1, budgets: 80}, other: sizes{little: 19}},
		"largest kind of all shards":   {own: sizes{bans: 30, budgets: 25}, other: sizes{budgets: 25}, want: budgets},
		"a shard without a census":     {own: sizes{budgets: 90}, uncounted: 50},
		"little needs no other census": {own: sizes{little: 90}, uncounted: 50, want: little},
	} {
		own := test.own.census()
		choice := Choose(own, []*Census{own, test.other.census()}, test.uncounted)
		for kind := range test.own {
			if choice.Has(kind, 2) != (kind == test.want) || choice.Has(kind, 3) || choice.IsEmpty() != (test.want == Kind{}) {
				t.Errorf("%s: wrong about %v: %+v", name, kind, choice)
			}
		}
	}
}
