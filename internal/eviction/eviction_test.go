package eviction

import (
	"fmt"
	"math"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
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

// A crowd is so many keys of 100 bytes. In their name, # is a new number, $ a new hex ID, and % one of 30 words.
type crowd struct {
	n    int
	name string
	Key
}

func (c crowd) names() (names [][]byte) {
	for i := range c.n {
		word := fmt.Sprintf("x%c%c", 'g'+i%30/6, 'g'+i%6)
		id := fmt.Sprintf("%016x", xxhash.Sum64String(fmt.Sprint(c, i)))
		names = append(names, []byte(strings.NewReplacer("#", strconv.Itoa(1000+i), "%", word, "$", id).Replace(c.name)))
	}
	return names
}

func censusOf(crowds ...crowd) *Census {
	var s Sample
	s.Begin()
	for _, c := range crowds {
		for _, name := range c.names() {
			s.Add(&c.Key, name, 100, false)
		}
	}
	return s.Finish(0)
}

var (
	hour   = Key{Level: Little, Spent: 1}
	day    = Key{Group: Group{Life: UpToADay}, Level: Little, Spent: 1}
	month  = Key{Group: Group{Life: Longer}, Level: Little, Spent: 1}
	some   = Key{Level: Some, Spent: 20}
	half   = Key{Level: Half, Spent: 90}
	policy = Key{Group: Group{Limit: 7}, Level: Little, Spent: 1}
)

func counter(n int64) Key { return Key{Group: Group{IsCounts: true}, Spent: n} }
func window(n int64) Key  { return Key{Level: Little, Spent: 600_000, TieBreaker: n} }

// TestWhoLoses: in each case, the first crowd loses keys, and no other does.
func TestWhoLoses(t *testing.T) {
	const deep = "a:b:c:d:e:f:g:h:i:j:k:"
	for name, crowds := range map[string][]crowd{
		"an hour beside a month":        {{80, "h:#", hour}, {920, "m:#", month}},
		"a month beside an hour":        {{925, "m:#", month}, {75, "h:#", hour}},
		"a day beside a month":          {{205, "d:#", day}, {795, "m:#", month}},
		"a month beside a day":          {{805, "m:#", month}, {195, "d:#", day}},
		"a day beside an hour":          {{755, "d:#", day}, {245, "h:#", hour}},
		"the largest limit":             {{510, "a:#", half}, {490, "b:#", hour}},
		"the largest of three":          {{340, "a:#", hour}, {330, "b:#", hour}, {330, "c:#", policy}},
		"the largest in a small class":  {{50, "a:#", hour}, {40, "b:#", hour}, {910, "m:#", month}},
		"the largest of many":           {{200, "a:#", hour}, {140, "b:#", hour}, {660, "%:#", hour}},
		"a policy's limit":              {{510, "%:#", policy}, {490, "b:#", hour}},
		"digits in a shared prefix":     {{510, "shop365:login:#", half}, {490, "shop365:quota:#", hour}},
		"digits that differ":            {{510, "shop365:#", half}, {490, "shop366:#", hour}},
		"a prefix like an ID":           {{510, "9f3a1c77:login:$", half}, {490, "9f3a1c77:quota:$", hour}},
		"a long prefix":                 {{530, deep + "login:#", half}, {470, deep + "quota:#", hour}},
		"a number before the limit":     {{510, "user:#:login", half}, {490, "user:#:quota", hour}},
		"no separator":                  {{510, "user#", half}, {490, "team#", hour}},
		"the libraries' keys":           {{510, "rl:{$}:login:5/1h", half}, {490, "rl:{$}:quota:9/1h", hour}},
		"cellgate's keys":               {{510, "gate:{api:ip=$}:w/1h", half}, {490, "gate:{api:user=$}:w/1h", hour}},
		"a constant hash tag":           {{510, "{login}:$", half}, {490, "{quota}:$", hour}},
		"IDs without a prefix":          {{510, "$", half}, {490, "b:#", hour}},
		"IDs before a constant":         {{510, "user#:$:x", half}, {490, "b:#", hour}},
		"IDs that look like prefixes":   {{550, "login:%:#", half}, {450, "b:#", hour}},
		"such IDs beside a small limit": {{550, "login:%:#", half}, {20, "b:#", hour}, {430, "c:#", hour}},
		"a small limit of that prefix":  {{100, "a:x:#", hour}, {20, "a:y:#", hour}, {90, "b:#", hour}, {90, "c:#", hour}, {90, "d:#", hour}, {610, "m:#", month}},
		"a limit too small to be known": {{998, "api:$", half}, {2, "api:ban:#", hour}},
		"the lower level":               {{100, "a:#", hour}, {900, "a:#", half}},
		"room for new callers":          {{680, "a:#", half}, {80, "a:#", hour}, {240, "a:#", some}},
		"the middle level":              {{260, "a:#", some}, {740, "a:#", half}},
		"the lower counter":             {{130, "a:#", counter(4)}, {870, "a:#", counter(5)}},
		"the lower large counter":       {{130, "a:#", counter(1e6)}, {870, "a:#", counter(1.13e6)}},
		"the lower window":              {{130, "a:#", window(1)}, {870, "a:#", window(2)}},
	} {
		census := censusOf(crowds...)
		choice := Choose(census, []*Census{census}, 0)
		for i, c := range crowds {
			loses := slices.ContainsFunc(c.names(), func(name []byte) bool { return choice.Has(&c.Key, name) })
			if loses != (i == 0) {
				t.Errorf("%s: crowd %d loses keys: %t, want %t", name, i, loses, i == 0)
			}
		}
	}
}

// TestSmallLimitsLoseTogether: none of them has enough keys to be worth a rebuild, and a sample makes them look unequal.
func TestSmallLimitsLoseTogether(t *testing.T) {
	var crowds []crowd
	for limit := range uint64(40) {
		crowds = append(crowds, crowd{20, "#", Key{Group: Group{Limit: 1 + limit}, Level: Little}})
	}
	crowds[0].n = 35
	census, losers := censusOf(crowds...), 0
	choice := Choose(census, []*Census{census}, 0)
	for _, c := range crowds {
		if choice.Has(&c.Key, nil) {
			losers++
		}
	}
	if losers != 5 {
		t.Errorf("%d limits lose keys, want the 5 that make up an eighth of the memory", losers)
	}
}

func TestShardsChooseTogether(t *testing.T) {
	quiet, flooded := censusOf(crowd{450, "user:#", hour}), censusOf(crowd{550, "f:#", half})
	all := []*Census{quiet, flooded}
	ofQuiet, ofFlooded, alone := Choose(quiet, all, 0), Choose(flooded, all, 0), Choose(quiet, all[:1], 55_000)
	if !ofQuiet.IsEmpty() || ofFlooded.IsEmpty() || !alone.IsEmpty() {
		t.Errorf("%+v, %+v, %+v", ofQuiet, ofFlooded, alone)
	}
	if share := flooded.Share(new(Key), []byte("f:1"), all); math.Abs(share-0.55) > 0.001 {
		t.Errorf("the share is %f, want 0.55", share)
	}
}

func TestPattern(t *testing.T) {
	for name, want := range map[string]string{
		"nonce:$": `"nonce:*"`, "user#": `"user*"`, "v1:api:#": `"v1:api:*"`, "a\r\nb:#": `"a\r\nb:*"`, "#": "", "$-77": "",
		"rack::attack:29871234:req/ip:10.0.#": `"rack::attack:*:req/ip:*"`, "key:sk4Secret789:#": `"key:sk*"`,
		"shop365:quota:#": `"shop365:quota:*"`, "rl:{$@example.com}:api:5/1h": `"rl:{*}:api:*/1h"`,
	} {
		c := crowd{750, name, hour}
		census := censusOf(c)
		if got := census.Pattern(c.names()[500]); got != want || census.Pattern([]byte("alice:login")) != "" {
			t.Errorf("%q: %s, want %s", name, got, want)
		}
	}
}

// A full server takes one census after another, and their garbage comes on top of maxmemory.
func TestCensusLeavesLittleGarbage(t *testing.T) {
	const keys, rounds = 4000, 50
	var s Sample
	names := crowd{keys, "api:$", hour}.names()
	census := func() {
		s.Begin()
		for i, name := range names {
			s.Add(&Key{Level: Little, Spent: int64(i)}, name, 100, false)
		}
		s.Finish(0)
	}
	census()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range rounds {
		census()
	}
	runtime.ReadMemStats(&after)
	if bytes := (after.TotalAlloc - before.TotalAlloc) / rounds; bytes > 16<<10 {
		t.Errorf("a census of %d keys allocates %d bytes", keys, bytes)
	}
}

// TestRecentForgetsNothingAsItGrows: a flood can multiply a shard's keys while the server is full.
func TestRecentForgetsNothingAsItGrows(t *testing.T) {
	var r Recent
	r.Fit(1000)
	hashOf := func(n int) uint64 { return xxhash.Sum64String(strconv.Itoa(n)) }
	for n := range 100 {
		r.Note(hashOf(n))
	}
	before := r.Bytes()
	r.Fit(100_000)
	for n := range 100 {
		if !r.IsYoung(hashOf(n)) || r.Bytes() <= before {
			t.Fatalf("key %d is young: %t; %d bytes have become %d", n, r.IsYoung(hashOf(n)), before, r.Bytes())
		}
	}
}
