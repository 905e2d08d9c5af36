package persistence

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/cellserver/cellserver/gcra"
)

// place is a name in a database.
type place struct {
	db  int
	key string
}

// text is a value with its expiry.
type text struct {
	value  string
	expiry int64
}

// state is a keyspace, and a Sink that keeps what a server does. It forgets a key at its expiry.
type state struct {
	tats       map[place]int64
	texts      map[place]text
	calls      []string // of Throttle
	now        int64
	limitsOnly bool // the only strings that it keeps are those that begin with "state"
}

// newState is a server with the default settings, which keeps all strings.
func newState() *state { return &state{tats: map[place]int64{}, texts: map[place]text{}, now: now} }

// newLimitsState is a server with limits-only.
func newLimitsState() *state {
	s := newState()
	s.limitsOnly = true
	return s
}

// discardAll keeps nothing, and counts as newState does.
var discardAll = Discard(newState().KeepsString)

func (s *state) KeepsString(value []byte) bool {
	return !s.limitsOnly || bytes.HasPrefix(value, []byte("state"))
}

func (s *state) Store(db int, key []byte, tatNanos int64) {
	s.Delete(db, key)
	s.tats[place{db, string(key)}] = tatNanos
}

// StoreString panics at what Sink promises never to pass.
func (s *state) StoreString(db int, key, value []byte, expiry int64) {
	if len(value) > MaxStringBytes || len(key) > MaxKeyBytes || db >= 16 || expired(expiry, s.now) || !s.KeepsString(value) {
		panic(fmt.Sprintf("StoreString(%d, %.20q, %.20q, %d)", db, key, value, expiry))
	}
	s.Delete(db, key)
	s.texts[place{db, string(key)}] = text{string(value), expiry}
}

func (s *state) LookupString(db int, key []byte) ([]byte, int64, bool) {
	if tat := s.tats[place{db, string(key)}]; tat > s.now {
		return strconv.AppendInt(nil, tat, 10), ExpiryMillis(tat), true
	}
	found, exists := s.texts[place{db, string(key)}]
	return []byte(found.value), found.expiry, exists && !expired(found.expiry, s.now)
}

func (s *state) Delete(db int, key []byte) {
	delete(s.tats, place{db, string(key)})
	delete(s.texts, place{db, string(key)})
}

func (s *state) Flush(db int) {
	maps.DeleteFunc(s.tats, func(p place, _ int64) bool { return p.db == db })
	maps.DeleteFunc(s.texts, func(p place, _ text) bool { return p.db == db })
}

func (s *state) Swap(a, b int) { s.tats, s.texts = swapped(s.tats, a, b), swapped(s.texts, a, b) }

func swapped[V any](values map[place]V, a, b int) map[place]V {
	result := map[place]V{}
	for p, value := range values {
		if p.db == a || p.db == b {
			p.db = a + b - p.db
		}
		result[p] = value
	}
	return result
}

func (s *state) Throttle(db int, key []byte, limit *gcra.Limit, quantity, atNanos int64) {
	delete(s.texts, place{db, string(key)})
	s.calls = append(s.calls, fmt.Sprintf("%d %s %d %d %d %d at %d", db, key, limit.MaxBurst, limit.Count, limit.Period, quantity, atNanos))
}

// names returns the places in order.
func (s *state) names() []place {
	names := slices.AppendSeq(slices.Collect(maps.Keys(s.tats)), maps.Keys(s.texts))
	slices.SortFunc(names, func(a, b place) int { return cmp.Or(cmp.Compare(a.db, b.db), cmp.Compare(a.key, b.key)) })
	return names
}

// sameState compares the TATs and the strings.
func sameState(t testing.TB, got, want *state) {
	t.Helper()
	sameValues(t, got.tats, want.tats)
	sameValues(t, got.texts, want.texts)
}

func sameValues[V comparable](t testing.TB, got, want map[place]V) {
	t.Helper()
	for p, value := range want {
		if got[p] != value {
			t.Errorf("%.60v has %.60s, want %.60s", p, fmt.Sprint(got[p]), fmt.Sprint(value))
		}
	}
	for p, value := range got {
		if _, wanted := want[p]; !wanted {
			t.Errorf("%.60v has %.60s and should not be there", p, fmt.Sprint(value))
		}
	}
}
