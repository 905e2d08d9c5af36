package limitstate

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/cellserver/cellserver/gcra"
)

func (k *key) acquire(t testing.TB, now, limit, ttlMillis int64, id string) Grant {
	t.Helper()
	var change Change
	grant, err := Acquire(k.at(now), now, limit, ttlMillis, []byte(id), &change)
	if err != nil {
		t.Fatal(err)
	}
	k.apply(&change)
	return grant
}

// Holders die, repeat their calls and release late, and some of them have a lower limit.
func TestPermitsMatchModel(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		most, now, k := 1+random.Int64N(8), noon, key{}
		deadlines := map[string]int64{}
		for call := range 300 {
			now += random.Int64N(4) * nanosPerMilli * random.Int64N(2)
			maps.DeleteFunc(deadlines, func(_ string, deadline int64) bool { return deadline <= now })
			id, ttl := strconv.Itoa(random.IntN(12)), 1+random.Int64N(40)
			_, holds := deadlines[id]
			held, err := holds, error(nil)
			var change Change
			switch random.IntN(4) {
			case 0:
				held, err = Release(k.at(now), now, []byte(id), &change)
				delete(deadlines, id)
			case 1:
				if held, err = Renew(k.at(now), now, ttl, []byte(id), &change); holds {
					deadlines[id] = now + ttl*nanosPerMilli
				}
			default:
				limit := most - random.Int64N(2)
				want := Grant{Refused: !holds && int64(len(deadlines)) >= limit}
				if !want.Refused {
					deadlines[id] = now + ttl*nanosPerMilli
				} else if limit > 0 {
					want.RetryNanos = slices.Sorted(maps.Values(deadlines))[int64(len(deadlines))-limit] - now
					early, inTime := k, k
					if !early.acquire(t, now+want.RetryNanos-1, limit, ttl, id).Refused || inTime.acquire(t, now+want.RetryNanos, limit, ttl, id).Refused {
						t.Fatalf("seed %d, call %d: a wait of %d ns is not exact", seed, call, want.RetryNanos)
					}
				}
				want.InFlight = int64(len(deadlines))
				if got := k.acquire(t, now, limit, ttl, id); got != want {
					t.Fatalf("seed %d, call %d: %+v, want %+v", seed, call, got, want)
				}
			}
			k.apply(&change)
			standing, errStanding := PermitStanding(k.at(now), now, most)
			if held != holds || err != nil || errStanding != nil || standing.Owed != 0 || standing.Remaining != most-int64(len(deadlines)) {
				t.Fatalf("seed %d, call %d: held %t, %v, %+v, %v; want %t and %d of %d", seed, call, held, err, standing, errStanding, holds, len(deadlines), most)
			}
			if len(deadlines) > 0 && k.end != slices.Max(slices.Collect(maps.Values(deadlines))) {
				t.Fatalf("seed %d, call %d: the key does not end with its last permit", seed, call)
			}
		}
	}
}

func TestMostPermits(t *testing.T) {
	k := key{}
	for i := range int64(MaxPermits + 1) {
		if g := k.acquire(t, noon, MaxPermits, 2000-i, strconv.FormatInt(i, 10)); g.Refused != (i == MaxPermits) {
			t.Fatalf("holder %d: %+v", i, g)
		}
	}
	want := gcra.Standing{Limit: 998, Owed: 2, NextNanos: 1003 * nanosPerMilli, FullNanos: 2000 * nanosPerMilli}
	if got, err := PermitStanding(k.value, noon, 998); got != want || err != nil || len(k.value) > 16<<10 {
		t.Errorf("%+v, %v in %d bytes, want %+v", got, err, len(k.value), want)
	}
}

func TestInvalidPermits(t *testing.T) {
	for _, c := range []struct {
		limit, ttlMillis int64
		want             error
	}{{-1, 1, ErrPermitLimit}, {MaxPermits + 1, 1, ErrPermitLimit}, {1, 0, ErrPermitTTL}, {1, math.MaxInt64, ErrPermitTTL}} {
		if _, err := Acquire(nil, noon, c.limit, c.ttlMillis, nil, new(Change)); err != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
