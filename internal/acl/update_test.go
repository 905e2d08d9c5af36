package acl

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/glob"
)

// For random users, MayUpdate says what Check does, apart from rules on first arguments. Both match
// keys as package glob does with the whole pattern.
func TestMayUpdateAgreesWithCheck(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	text := func(from ...string) (s string) {
		for range random.IntN(4) {
			s += pick(from...)
		}
		return s
	}
	s := newStore()
	id, _ := s.Catalogue().ID("set")
	allowed := 0
	for range 2000 {
		rules := []string{"reset"}
		for i := range 1 + random.IntN(3) {
			own := []string{pick("+set", "+set", "+@write", "+@all", "+get", "+set|a")}
			if random.IntN(10) == 0 {
				own = append(own, "allkeys")
			} else {
				for range random.IntN(4) {
					own = append(own, pick("~", "~", "%R~", "%W~", "%RW~")+pick("a", "b", "?")+text("a", "b", "*", "?", "[ab]", "[^a]", "[", `\`)+pick("", "*"))
				}
			}
			if i > 0 {
				own = []string{"(" + strings.Join(own, " ") + ")"}
			}
			rules = append(rules, own...)
		}
		if err := s.SetUser("u", rules); err != nil {
			t.Fatal(rules, err)
		}
		user := s.User("u")
		for range 20 {
			r := &Request{Command: id}
			var keys [][]byte
			for range 1 + random.IntN(3) {
				key := []byte(text("a", "a", "b", "b", "*", `\`))
				keys, r.Keys = append(keys, key), append(r.Keys, Key{key, Read | Write})
			}
			got := user.MayUpdate(id, keys...)
			if want := s.Check(user, r) == nil; got != want {
				t.Fatalf("%q on %q: %t, and by Check %t", rules, keys, got, want)
			}
			if got {
				allowed++
			}
			for _, each := range user.current.Load().selectors {
				want := each.allKeys
				for _, p := range each.keys {
					want = want || p.access == Read|Write && glob.Match([]byte(p.pattern), keys[0])
				}
				if each.allowsKey(keys[0], Read|Write) != want {
					t.Fatalf("%q on %q: want %t", rules, keys[0], want)
				}
			}
		}
	}
	if allowed < 1000 {
		t.Errorf("only %d requests were allowed", allowed)
	}
}
