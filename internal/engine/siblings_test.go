package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/keyspace"
)

func byStem() (e *Engine, keyOf func(format string, args ...any) Key) {
	hasher := keyspace.NewHasher().ByStem(policykey.Stem)
	e = New(hasher)
	e.Advance(start)
	return e, func(format string, args ...any) Key {
		name := fmt.Appendf(nil, format, args...)
		return Key{Hash: hasher.Sum(name), Bytes: name}
	}
}

func siblingsOf(e *Engine, key Key) (names []string) {
	e.EachSibling(&key, true, func(name []byte) { names = append(names, string(name)) })
	slices.Sort(names)
	return names
}

func TestSiblingsAreFoundWhileTheTableGrows(t *testing.T) {
	const callers, rules = 1000, 30 // more than a group holds, so that some lie beyond their home
	e, keyOf := byStem()
	for rule := range rules {
		for caller := range callers {
			e.Store(keyOf("cl:{%d}:api:rate:%02d/1m", caller, rule), start+int64(rule+1)*int64(time.Second))
		}
	}
	e.Advance(start + int64(time.Second))
	for caller := range callers {
		var want []string
		for rule := 1; rule < rules; rule++ { // the first has expired
			want = append(want, fmt.Sprintf("cl:{%d}:api:rate:%02d/1m", caller, rule))
		}
		if got := siblingsOf(e, keyOf("cl:{%d}:api:rate:5/1h", caller)); !slices.Equal(got, want) {
			t.Fatalf("caller %d has the siblings %q, want %q", caller, got, want)
		}
		if got := siblingsOf(e, keyOf("cl:{%d}:api:other:01/1m", caller)); got != nil {
			t.Fatalf("another limit of caller %d has the siblings %q", caller, got)
		}
	}
}

func TestClientsCannotPileUpSiblings(t *testing.T) {
	e, keyOf := byStem()
	e.Store(keyOf("cl:{b}:api:rate:1/1m"), start+int64(time.Hour))
	for i := range 1500 {
		e.Store(keyOf("cl:{a}:api:rate:%d/1m", i), start+int64(time.Hour))
		e.StoreString(keyOf("cl:{a}:api:log:l/%dm", i), []byte(strings.Repeat("x", 1000)), NoExpiry)
	}
	for key, most := range map[string]int{"cl:{a}:api:rate:1499/1m": 513, "cl:{a}:api:log:l/1499m": 129, "cl:{b}:api:rate:1/1m": 1} {
		if got := siblingsOf(e, keyOf("%s", key)); len(got) > most || !slices.Contains(got, key) {
			t.Errorf("%s has %d siblings, want at most %d with itself", key, len(got), most)
		}
	}
}
