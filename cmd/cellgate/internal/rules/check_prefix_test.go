package rules

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/rule/httproute"
)

// cellserver replay selects requests with httproute.Prefix.
func TestPrefixMatchesAsAConditionDoes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := strings.Fields(`/ / / /a /a a A b . .. %61 %2f %2E ; \ # ? é É %C3%A9 http://h`)
	for _, prefix := range []string{"/", "/a", "/a/", "/A/b", "/é", "/%C3%A9", "/a%2f", "//a", "/.a"} {
		condition := partPatterns{part: part{from: "path"}}
		condition.add(prefix + "*")
		for range 5000 {
			target := ""
			for range 1 + random.IntN(6) {
				target += pieces[random.IntN(len(pieces))]
			}
			r := request{&HTTPRequest{URI: target}, map[part]readings{}}
			want, _ := condition.match(r.read(condition.part))
			if httproute.NewPrefix(prefix).Matches([]byte(target)) != want {
				t.Fatalf("%q for %q: want %v", prefix, target, want)
			}
		}
	}
}
