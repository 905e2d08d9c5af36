package topk

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const start = int64(1_800_000_000_000_000_000)

var seed = maphash.MakeSeed()

func add(s *Sketch, now int64, key string, points float64) {
	s.Add(now, 0, maphash.String(seed, key), []byte(key), points)
}

func top(s *Sketch, now int64) []Entry {
	all := s.All(now)
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Compare(b.Score, a.Score) })
	return all
}

// TestHeavyKeysAreFound: among a million keys that come once or twice, those that come often are found, and none is said to have had more
// than it had.
func TestHeavyKeysAreFound(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var s Sketch
	had := map[string]float64{}
	for range testenv.Size(300_000, 2_000_000) {
		key := fmt.Sprint("light", random.IntN(1_000_000))
		if random.IntN(4) == 0 { // 20 keys have a quarter of all
			key = fmt.Sprint("heavy", random.IntN(20))
		}
		add(&s, start, key, 1)
		had[key]++
	}
	found := top(&s, start)
	for i, entry := range found {
		if i < 20 && !strings.HasPrefix(entry.Key, "heavy") {
			t.Errorf("place %d has %s", i, entry.Key)
		}
		if entry.Score > had[entry.Key]+1e-6 {
			t.Errorf("%s had %.0f, not %f", entry.Key, had[entry.Key], entry.Score)
		}
		if i < 20 && entry.Score < 0.8*had[entry.Key] {
			t.Errorf("%s had %.0f, not only %f", entry.Key, had[entry.Key], entry.Score)
		}
	}
}

// TestScoresFade: a score halves in each half-life, over any time.
func TestScoresFade(t *testing.T) {
	var s Sketch
	add(&s, start, "a", 1024)
	for halves := range int64(9) {
		if got := top(&s, start+halves*HalfLife); len(got) != 1 || math.Abs(got[0].Score-float64(int(1024)>>halves)) > 1e-6 {
			t.Errorf("after %d half-lives: %+v", halves, got)
		}
	}
	later := start + 3*maxExponent*HalfLife
	if got := top(&s, later); len(got) != 0 {
		t.Errorf("%+v", got)
	}
	add(&s, later, "b", 5)
	if got := top(&s, later); len(got) != 1 || got[0] != (Entry{0, "b", 1, 5, got[0].Place}) {
		t.Errorf("%+v", got)
	}
}

// TestNames: databases are apart, and long keys are cut.
func TestNames(t *testing.T) {
	var s Sketch
	for _, length := range []int{0, MaxKeyBytes, MaxKeyBytes + 1, 65535} {
		s = Sketch{}
		key := bytesOf(length)
		s.Add(start, 3, 7, key, 1)
		s.Add(start, 4, 7, key, 2)
		want := string(key[:min(length, MaxKeyBytes)])
		if got := top(&s, start); len(got) != 2 || got[0] != (Entry{4, want, length, 2, 7*ways + 1}) || got[1] != (Entry{3, want, length, 1, 7 * ways}) {
			t.Errorf("%d: %+v", length, got)
		}
	}
}

func bytesOf(length int) []byte { return []byte(strings.Repeat("k", length)) }

// BenchmarkAdd measures what a refusal costs: of a key that has a place, and in a flood of keys that have none.
func BenchmarkAdd(b *testing.B) {
	for _, keys := range []int{1, 100, 1_000_000} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			var s Sketch
			random := rand.New(rand.NewPCG(1, 2))
			key := []byte("key:000000000000")
			now := start
			for i := 0; b.Loop(); i++ {
				now += int64(i & 1)
				s.Add(now, 0, uint64(random.IntN(keys))*0x9E3779B97F4A7C15, key, 1)
			}
		})
	}
}

func TestKeysWithOneHashHaveTheirOwnScores(t *testing.T) {
	for _, stem := range []string{"a:", strings.Repeat("a", usualKeyBytes) + ":"} {
		var s Sketch
		s.Add(start, 0, 7, []byte(stem+"100/1m"), 5)
		s.Add(start, 0, 7, []byte(stem+"200/1m"), 2)
		if got := top(&s, start); len(got) != 2 || got[0].Key != stem+"100/1m" || math.Round(got[0].Score) != 5 {
			t.Errorf("two keys with the scores 5 and 2 are ranked as %v", got)
		}
	}
}
