package eviction

import (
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

// A shard has keys of 100 bytes, all of which are in its sample.
type shard struct {
	Sample
	history *History
	keys    []named
	census  *Census
	made    int
}

type named struct {
	Key
	text []byte
}

func (n named) hashed() uint64 { return xxhash.Sum64(n.text) }

// add adds keys, in whose name # is a new number, with a census after every 30.
func (s *shard) add(n int, text string, k Key) {
	for ; n > 0; n-- {
		s.made++
		s.keys = append(s.keys, named{k, []byte(strings.ReplaceAll(text, "#", strconv.Itoa(s.made)))})
		if len(s.keys) >= 750 && (n%30 == 1) {
			s.makeRoom()
		}
	}
}

// makeRoom leaves 1,000 keys.
func (s *shard) makeRoom() {
	s.Begin()
	for _, k := range s.keys {
		s.Add(k.Key, k.hashed(), k.text, 100)
	}
	s.census = s.Finish(s.history)
	excess := len(s.keys) - 1000
	if excess <= 0 {
		return
	}
	choice := s.history.Choose(s.census, []*Census{s.census}, 0)
	s.keys = slices.DeleteFunc(s.keys, func(k named) bool {
		if isChosen, _ := choice.Has(&k.Key, k.text); !isChosen || excess == 0 {
			return false
		}
		s.Evicted(k.Key, k.hashed(), k.text, 100)
		excess--
		return true
	})
}

func (s *shard) count(prefix string) (n int) {
	for _, k := range s.keys {
		if strings.HasPrefix(string(k.text), prefix) {
			n++
		}
	}
	return n
}

var little, half = Key{Level: Little, Spent: 1}, Key{Level: Half, Spent: 90}

func TestWhoPays(t *testing.T) {
	type crowd struct {
		n    int
		text string
		Key
	}
	onLimit := func(k Key) Key { k.Limit = 7; return k }
	for name, crowds := range map[string][]crowd{
		"the flood, though it has spent more": {{750, "safe:#", little}, {2000, "otp:#", half}},
		"beside a few":                        {{2, "safe:#", little}, {2000, "#", little}},
		"what a flood has left":               {{1500, "old:#", half}, {750, "safe:#", little}, {2000, "new:#", half}},
		"who has spent least":                 {{750, "safe:#", onLimit(Key{Level: Little, Spent: 2})}, {2000, "f:#", onLimit(little)}},
		"a debt ends with its keys":           {{500, "safe:#", onLimit(half)}, {2000, "f:#", onLimit(little)}, {2000, "otp:#", half}},
		"not the spent for the unspent":       {{500, "idle:#", little}, {450, "safe:#", half}, {2000, "f:#", little}},
	} {
		s, safe := &shard{history: new(History)}, 0
		for _, c := range crowds {
			s.add(c.n, c.text, c.Key)
			if c.text == "safe:#" {
				safe = c.n
			}
		}
		if s.count("safe") != safe || len(s.keys) != 1000 {
			t.Errorf("%s: %d of %d are left, among %d keys", name, s.count("safe"), safe, len(s.keys))
		}
	}
}

// TestCallersWhoComeBackAreNoFlood: they lose the room that any group may have, and no more.
func TestCallersWhoComeBackAreNoFlood(t *testing.T) {
	s := &shard{history: new(History)}
	s.add(950, "user:#", little)
	users := slices.Clone(s.keys)
	for range 100 {
		s.add(10, "f:#", little)
		s.keys = slices.Concat(users, slices.DeleteFunc(s.keys, func(k named) bool { return k.text[0] == 'u' }))
	}
	if n := s.count("f:"); n > 250 {
		t.Errorf("the flood has %d keys", n)
	}
}

func TestKeysThatAgeAreNoFlood(t *testing.T) {
	s := &shard{history: new(History)}
	s.add(700, "user:#", little)
	s.add(290, "f:#", little)
	for i := range 700 {
		s.keys[i].Class++
	}
	s.add(100, "f:#", little)
	if n := s.count("user"); n != 700 {
		t.Errorf("%d are left", n)
	}
}

func TestShardsChooseTogether(t *testing.T) {
	h := new(History)
	quiet, flooded := &shard{history: h}, &shard{history: h}
	quiet.add(900, "user:#", little)
	flooded.makeRoom()
	flooded.add(300, "f:#", half)
	flooded.makeRoom()
	all := []*Census{quiet.census, flooded.census}
	ofQuiet, ofFlooded, alone := h.Choose(all[0], all, 0), h.Choose(all[1], all, 0), h.Choose(all[0], all[:1], 30_000)
	if !ofQuiet.IsEmpty() || ofFlooded.IsEmpty() || !alone.IsEmpty() {
		t.Errorf("%+v, %+v, %+v", ofQuiet, ofFlooded, alone)
	}
}

func TestPattern(t *testing.T) {
	for text, want := range map[string]string{
		"nonce:#": `"nonce:*"`, "user#": `"user*"`, "v1:api:#": `"v1:api:*"`, "a\r\nb:#": `"a\r\nb:*"`, "#": "", "ab3f9e#-77": "",
		"rack::attack:29871234:req/ip:10.0.#": `"rack::attack:*:req/ip:*"`, "key:sk4Secret789:#": `"key:sk*"`,
	} {
		s := &shard{history: new(History)}
		s.add(750, text, little)
		if got := s.census.Pattern(s.keys[500].text); got != want || s.census.Pattern([]byte("alice:login")) != "" {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

// TestSpentNamesShieldNoFlood: they make room for its own names that spend less.
func TestSpentNamesShieldNoFlood(t *testing.T) {
	s := &shard{history: new(History)}
	s.add(740, "user:#", little)
	s.add(400, "f:#", half)
	for range 30 {
		s.add(10, "f:#", little)
	}
	if n := s.count("user"); n != 740 {
		t.Errorf("%d are left", n)
	}
}

// A full server takes one census after another, and their garbage comes on top of maxmemory.
func TestCensusLeavesLittleGarbage(t *testing.T) {
	const keys, rounds = 2000, 50
	var s Sample
	var h History
	census := func() {
		s.Begin()
		for i := range keys {
			s.Add(Key{Group: Group{Limit: 1}, Level: Little, Spent: int64(i)}, uint64(i), nil, 100)
		}
		s.Finish(&h)
	}
	census()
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
